"""Raft's leader election over UDP, with the first bug of the server tutorial: election.py PORT PEER_PORT..."""

from __future__ import annotations

import json
import os
import random
import select
import socket
import sys
import time
from contextlib import suppress

from faultline_state import faultline_state

HOST = "127.0.0.1"
TICK_S = 0.1
TIMEOUT_TICKS = (4, 7)


class Server:
    def __init__(self, port: int, peers: list[int]) -> None:
        self.port = port
        self.peers = peers
        self.role = "follower"
        self.term = 0
        self.voted_for: int | None = None
        self.votes: set[int] = set()
        self.ticks_left = random.randint(*TIMEOUT_TICKS)
        self.udp = socket.socket(type=socket.SOCK_DGRAM)
        self.udp.bind((HOST, port))
        with suppress(FileNotFoundError), open("vote.json", encoding="utf-8") as file:
            self.term, self.voted_for = json.load(file)
        faultline_state(self.port, self.role, self.term, self.voted_for)

    def change(self, role: str, term: int, voted_for: int | None) -> None:
        if (term, voted_for) != (self.term, self.voted_for):
            save_vote(term, voted_for)
        self.role, self.term, self.voted_for = role, term, voted_for
        faultline_state(self.port, self.role, self.term, self.voted_for)

    def send(self, kind: str, peer: int) -> None:
        self.udp.sendto(json.dumps([kind, self.term, self.port]).encode(), (HOST, peer))

    def on_tick(self) -> None:
        self.ticks_left -= 1
        if self.role != "leader" and self.ticks_left <= 0:
            self.change("candidate", self.term + 1, self.port)
            self.votes = {self.port}
            self.ticks_left = random.randint(*TIMEOUT_TICKS)
        if self.role != "follower":
            for peer in self.peers:
                self.send("heartbeat" if self.role == "leader" else "request_vote", peer)

    def on_message(self, kind: str, term: int, peer: int) -> None:
        if term > self.term:
            self.change("follower", term, None)
            self.ticks_left = random.randint(*TIMEOUT_TICKS)
        if term < self.term:
            self.send("reject", peer)
        elif kind == "heartbeat":
            self.change("follower", self.term, None)
            self.ticks_left = random.randint(*TIMEOUT_TICKS)
        elif kind == "request_vote" and self.voted_for in (None, peer):
            self.change("follower", self.term, peer)
            self.send("vote", peer)
        elif kind == "vote" and self.role == "candidate":
            self.votes.add(peer)
            if 2 * len(self.votes) > len(self.peers) + 1:
                self.change("leader", self.term, self.port)

    def serve(self) -> None:
        while True:
            deadline = time.monotonic() + TICK_S
            while select.select([self.udp], [], [], max(0, deadline - time.monotonic()))[0]:
                self.on_message(*json.loads(self.udp.recv(1_024)))
            self.on_tick()


def save_vote(term: int, voted_for: int | None) -> None:
    with open("vote.new", "w", encoding="utf-8") as file:
        json.dump([term, voted_for], file)
        file.flush()
        os.fsync(file.fileno())
    os.replace("vote.new", "vote.json")
    directory = os.open(".", os.O_RDONLY)
    os.fsync(directory)
    os.close(directory)


if __name__ == "__main__":
    Server(int(sys.argv[1]), [int(port) for port in sys.argv[2:]]).serve()
