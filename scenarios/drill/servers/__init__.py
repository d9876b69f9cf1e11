"""The server drill: an incident on real servers, which the trainee repairs from a real shell.

- A *causes file* lies beside a server file, and describes the root causes as shell scripts and text.
- The *application* stores numbered *orders* in the servers, and reads them back. Its failed requests page the trainee.
- An *audit* reads every acknowledged order, to find the ones that were lost.
- The *operations* are the shell's commands that control the servers, such as `status` and `restart`.
"""
