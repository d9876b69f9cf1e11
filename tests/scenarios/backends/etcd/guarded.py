"""Enables authentication on an etcd server: `python -m tests.scenarios.backends.etcd.guarded URL`.

`USER` can read and write only the keys that runs use. Its password has characters that a URL must encode.
"""

import asyncio
import os
import subprocess
import sys
from pathlib import Path

USER, PASSWORD = "drill", "p@ss:w/rd?#%,1"
ENCODED = "p%40ss%3Aw%2Frd%3F%23%25%2C1"
PREFIX, BEHIND = b"faultline:", b"faultline;"


async def guard(target: str) -> None:
    from aetcd import rpc  # imported here, because tests that fork import this module

    async with rpc.insecure_channel(target, options=(("grpc.enable_http_proxy", 0),)) as channel:
        auth = rpc.AuthStub(channel)
        for name, password in (("root", "r"), (USER, PASSWORD)):
            await auth.UserAdd(rpc.AuthUserAddRequest(name=name, password=password), wait_for_ready=True)
            await auth.RoleAdd(rpc.AuthRoleAddRequest(name=name))
            await auth.UserGrantRole(rpc.AuthUserGrantRoleRequest(user=name, role=name))
        allowed = rpc.Permission(permType=rpc.Permission.READWRITE, key=PREFIX, range_end=BEHIND)
        await auth.RoleGrantPermission(rpc.AuthRoleGrantPermissionRequest(name=USER, perm=allowed))
        await auth.AuthEnable(rpc.AuthEnableRequest())


def guard_server(url: str) -> None:
    """Enable authentication from a subprocess, because a process that later forks must not load gRPC."""
    root = Path(__file__).resolve().parents[4]
    command = [sys.executable, "-P", "-m", "tests.scenarios.backends.etcd.guarded", url.removeprefix("etcd://")]
    subprocess.run(command, cwd=root, env={**os.environ, "PYTHONPATH": str(root)}, check=True, timeout=60)


if __name__ == "__main__":
    asyncio.run(guard(sys.argv[1]))
