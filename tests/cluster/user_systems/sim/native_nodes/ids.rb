# Generates random IDs, each in a thread of its own.
require "json"
require "securerandom"

$stdout.sync = true
$stdin.each_line do |line|
  Thread.new(JSON.parse(line)) do |request|
    sleep rand / 50
    body = { type: "#{request["body"]["type"]}_ok", in_reply_to: request["body"]["msg_id"] }
    body[:id] = [SecureRandom.uuid, Time.now.to_f, Process.pid] if body[:type] == "generate_ok"
    print JSON.generate(src: request["dest"], dest: request["src"], body: body) + "\n"
  end
end
