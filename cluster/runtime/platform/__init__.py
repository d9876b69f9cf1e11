"""Hides the differences between Linux and macOS. No other package checks the platform or uses a Linux-only interface.

For example, `files.sync_data` calls `fdatasync` on Linux and `fsync` elsewhere. `tests/macos` runs the portable
alternatives on Linux.

These modules are imported at startup, even on Windows, where the CLI reports that the system is unsupported. Slow and
POSIX-only imports are therefore inside the functions.
"""

from cluster.runtime.platform.clipboard import clipboard_command as clipboard_command  # MOVED
from cluster.runtime.platform.clipboard import clipboard_environment as clipboard_environment  # MOVED
from cluster.runtime.platform.files import sync_data as sync_data  # MOVED
from cluster.runtime.platform.files import sync_to_device as sync_to_device  # MOVED
from cluster.runtime.platform.files import try_add_reader as try_add_reader  # MOVED
from cluster.runtime.platform.marks import mark_environment as mark_environment  # MOVED
from cluster.runtime.platform.named_sockets import list_named_sockets as list_named_sockets  # MOVED
from cluster.runtime.platform.named_sockets import named_socket as named_socket  # MOVED
from cluster.runtime.platform.named_sockets import named_socket_address as named_socket_address  # MOVED
from cluster.runtime.platform.named_sockets import peer_is_same_user as peer_is_same_user  # MOVED
from cluster.runtime.platform.processes import REPORTS_THREAD_STATES as REPORTS_THREAD_STATES  # MOVED
from cluster.runtime.platform.processes import controlling_terminal as controlling_terminal  # MOVED
from cluster.runtime.platform.processes import die_with_parent as die_with_parent  # MOVED
from cluster.runtime.platform.processes import is_running as is_running  # MOVED
from cluster.runtime.platform.processes import max_rss_bytes as max_rss_bytes  # MOVED
from cluster.runtime.platform.socket_owners import TcpAddress as TcpAddress  # MOVED
from cluster.runtime.platform.socket_owners import find_tcp_socket as find_tcp_socket  # MOVED
from cluster.runtime.platform.socket_owners import has_socket_inode as has_socket_inode  # MOVED
from cluster.runtime.platform.socket_owners import supports_socket_lookup as supports_socket_lookup  # MOVED
from cluster.runtime.platform.sockets import allow_datagram_size as allow_datagram_size  # MOVED
from cluster.runtime.platform.sockets import set_connection_option as set_connection_option  # MOVED
from cluster.runtime.platform.system import IS_LINUX as IS_LINUX  # MOVED
from cluster.runtime.platform.system import IS_MACOS as IS_MACOS  # MOVED
from cluster.runtime.platform.system import IS_WINDOWS as IS_WINDOWS  # MOVED
from cluster.runtime.platform.system import cpu_model as cpu_model  # MOVED
from cluster.runtime.platform.system import describe_system as describe_system  # MOVED
