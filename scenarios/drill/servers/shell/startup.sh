# The start-up file of a drill's interactive shell, for zsh and for bash 3.2 or later.
# It appends NUL-terminated records to $DRILL_DIR/commands: "begin PID NUMBER COMMAND" and "end PID EXIT_CODE".
# At a prompt, the second continues with "PROMPT QUERY_BYTES", which say where the command's input ends in the clients' logs.
# shellcheck shell=bash source=/dev/null

. "$DRILL_DIR/environment" || exit 1

help() { cat "$DRILL_DIR/help"; }
_drill_record() { printf '%s %s %s\0' "$1" $$ "$2" 2>/dev/null >>"$DRILL_DIR/commands"; }
# Holds a command back while the drill lists the state that the incident has left, which takes at most 30 s.
_drill_wait() {
    [ -e "$DRILL_DIR/../is-listing" ] || return 0
    local number name rest tenths=0
    # shellcheck disable=SC2034  # the number only precedes the command
    read -r number name rest <<<"$1"
    case $1 in
        *[\;\&\|\`\(\>]* | *$'\n'*) ;;
        *) case " $(cat "$DRILL_DIR/actions") " in *" $name "*) return 0 ;; esac ;; # `ack` is timed, and changes nothing
    esac
    while [ -e "$DRILL_DIR/../is-listing" ]; do
        [ $((++tenths)) != 10 ] || echo "[drill] recording the servers' state; your command runs in a moment" >&2
        sleep 0.1
    done
}
_drill_start() { _drill_wait "$1"; _drill_record begin "$1"; }
_drill_end() {
    local code=$? query_bytes=0
    # The drill may read the clients' logs only when the next command has added to them.
    _drill_prompt=$((${_drill_prompt-0} + 1))
    [ ! -e "$DRILL_DIR/$$.history" ] || command cp "$DRILL_DIR/$$.history" "$DRILL_DIR/$$.history.$_drill_prompt" 2>/dev/null
    [ ! -r "$DRILL_DIR/$$.queries" ] || query_bytes=$(command wc -c <"$DRILL_DIR/$$.queries")
    if ! _drill_record end "$code $_drill_prompt $((query_bytes))" || [ -e "$DRILL_DIR/incomplete" ]; then
        [ -n "${_drill_warned-}" ] || echo "[drill] the shell's logs are incomplete: cannot write to $DRILL_DIR; free some space"
        _drill_warned=1
    fi
    cat <&9 # the drill's events since the last prompt
}

exec 9<"$DRILL_DIR/events"
cat <&9 >/dev/null
HISTSIZE=10000
# Clients write to these files as each statement is entered. A causes file passes the last one to `psql -L`.
export REDISCLI_HISTFILE="$DRILL_DIR/$$.history" VALKEYCLI_HISTFILE="$DRILL_DIR/$$.history"
export DRILL_PSQL_LOG="$DRILL_DIR/$$.queries"

if [ -n "${ZSH_VERSION-}" ]; then
    # shellcheck disable=SC2034  # zsh reads SAVEHIST
    HISTFILE=$DRILL_DIR/zsh-history SAVEHIST=10000
    setopt interactive_comments
    bindkey -e
    preexec() { _drill_start "$((++_drill_count)) $1"; }
    precmd() { _drill_end; }
    zshexit() { _drill_record end $?; }
    PS1='drill %~ %# '
else
    HISTFILE=$DRILL_DIR/bash-history HISTCONTROL='' HISTIGNORE=''
    shopt -s histappend
    _drill_begin() { _drill_start "$(HISTTIMEFORMAT='' history 1)"; }
    _drill_note_command() {
        local entry
        entry=$(HISTTIMEFORMAT='' history 1)
        [ "$entry" = "${_drill_entry-$entry}" ] || _drill_begin
        _drill_entry=$entry
    }
    # PS0 needs bash 4.4. The trap covers older versions, but sees a (subshell) only when it has ended. It is set at the
    # first prompt, when the earlier history has been loaded.
    # shellcheck disable=SC2016  # bash expands it for each command
    PS0='$(_drill_begin)'
    PROMPT_COMMAND='trap "_drill_note_command \"\$_\"" DEBUG; PROMPT_COMMAND=_drill_end'
    trap '_drill_record end $?' EXIT
    PS1='drill \w \$ '
fi

if [ -e "$DRILL_DIR/greeted" ]; then
    echo "Commands are logged. Type help for a list, or exit to leave the shell."
else
    help
    : >"$DRILL_DIR/greeted"
fi
