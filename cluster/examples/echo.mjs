#!/usr/bin/env node
// The smallest node: it returns the payload of each echo request.

import { Node } from "./node.mjs";

const node = new Node();
node.on("echo", (request) => node.reply(request, { echo: request.body.echo }));
node.run();
