"""The lines at which gdb stops for a message. `HANDLES` and `SENDS` mark the expected ones for `request_vote`."""

import pytest

from cluster.user_systems.sim.runtimes.native import places

SOURCES = {
    "rust": """
#[derive(Deserialize)]
enum Payload {
    RequestVote { term: u64 },
}
fn step(&mut self, payload: Payload) {
    match payload {
        Payload::RequestVoteOk { .. } => {
            self.count();
        }
        Payload::RequestVote {
            term,
        } if term > 0 => {
            // request_vote => {
            self.vote(term); // HANDLES
        }
        Payload::RequestVote { .. } => self.reject(), // HANDLES
        Payload::Timeout => self.send(Payload::RequestVote { term }), // SENDS
        Payload::Other => {}
    }
}
async fn handle_request_vote(
    node: std::sync::Arc<Node>,
) -> Result<()> {
    node.request_vote().await // HANDLES
}
""",
    "c++": """
void Node::onRequestVote(const Message &message)
{
    vote(); // HANDLES
    if (strcmp(type, "request_vote") == 0) {
        vote(); // HANDLES
    }
    switch (kind) {
        case MSG_REQUEST_VOTE:
            vote(); // HANDLES
    }
    body["type"] = "request_vote"; // SENDS
}
""",
    "go": """
func main() {
    n.Handle("request_vote", func(msg maelstrom.Message) error {
        return vote(msg) // HANDLES
    })
}
""",
}


def find_marks(source, mark):
    return {number for number, line in enumerate(source.split("\n"), 1) if line.endswith(mark)}


@pytest.mark.parametrize("source", SOURCES.values(), ids=SOURCES)
@pytest.mark.parametrize("message_type", ["request_vote", "RequestVote"])
def test_handlers_and_senders_are_found(source, message_type):
    assert places.find_handlers(source, message_type) == find_marks(source, "HANDLES")
    assert places.find_senders(source, message_type) == find_marks(source, "SENDS")


def test_blocks_are_found():
    assert places.find_blocks(SOURCES["c++"]) == {4, 6, 9}
