"""`faultline sim` passes a correct node and shrinks a faulty one's failure, in Node.js and Go."""

import pytest

from tests.e2e.cli_process import faultline
from tests.programs import needs

pytestmark = [pytest.mark.exhaustive, needs("node")]

# With any argument, these nodes leave their name out of the IDs that they generate.
NODES = {
    "ids.mjs": """
        import { createInterface } from "node:readline";

        let count = 0;
        for await (const line of createInterface({ input: process.stdin })) {
            const { src, dest, body } = JSON.parse(line);
            const reply = { type: `${body.type}_ok`, in_reply_to: body.msg_id };
            if (body.type === "generate") reply.id = `${process.argv[2] ?? dest}-${count++}`;
            console.log(JSON.stringify({ src: dest, dest: src, body: reply }));
        }
    """,
    "ids.go": """
        package main

        import ("encoding/json"; "fmt"; "os")

        func main() {
            input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
            for count := 0; ; count++ {
                var request struct { Src, Dest string; Body map[string]any }
                if input.Decode(&request) != nil { return }
                prefix, kind := request.Dest, request.Body["type"].(string)
                if len(os.Args) > 1 { prefix = os.Args[1] }
                reply := map[string]any{"type": kind + "_ok", "in_reply_to": request.Body["msg_id"]}
                if kind == "generate" { reply["id"] = fmt.Sprint(prefix, "-", count) }
                output.Encode(map[string]any{"src": request.Dest, "dest": request.Src, "body": reply})
            }
        }
    """,
}


@pytest.mark.parametrize("name", ["ids.mjs", pytest.param("ids.go", marks=needs("go"))])
def test_sweep_finds_duplicate_ids_only_in_the_faulty_node(name, runtime):
    (runtime / name).write_text(NODES[name])
    options = "-w unique-ids -n 2 --for 1s --rate 30 --seeds 0..0 --faults none"
    sweep = ("sim", str(runtime / name), *options.split(), "--out", str(runtime / "found"))
    for arguments, code in ((), 0), (("--", "shared"), 1):
        done = faultline(runtime, *sweep, *arguments, within_s=200)
        assert done.returncode == code, done.stdout + done.stderr
    assert "seed 0: 0 operations" in done.stdout  # the final requests alone show the bug
    (repro,) = (runtime / "found").glob("repro-*.json")
    assert "duplicate-id" in repro.name
