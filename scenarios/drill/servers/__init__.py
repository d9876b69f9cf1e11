"""The server drill: an incident on real servers, which the trainee repairs from a real shell.

- A *causes file* lies beside a server file, and describes the root causes as shell scripts and text.
- The *application* stores numbered *orders* in the servers, and reads them back. Its failed requests page the trainee.
  In a drill on a team's own application (the package `own`), its drivers take that place; see `traffic`.
- An *audit* reads every acknowledged order, to find the ones that were lost.
- *Damage* is a failed health check: a weakness that the service's requests do not show, such as a missing replica.
- A *trial* repeats the incident's trigger after the drill, to see whether the repair holds.
- A *leftover* is a change that is still in place at the end. A needless one costs points. The package
  `comparison` finds those in the servers' data, settings and files.
- *Harm* is lost data or opened access, which the package `harms` finds. It caps the score.
- The *control* is a hidden copy of the servers, which shows what is not the trainee's doing.
- A *probe* is a script behind an alert, for an incident in which no request fails.
- The *operations* are the shell's commands that control the servers, such as `status` and `restart`.
"""
