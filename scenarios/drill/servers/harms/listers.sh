# Redefines the functions of ../comparison/listers.sh, which must be loaded, so that a listing writes an inventory.
# Usage: . listers.sh IMPORT_ROOT PATH START_PATH SKIPPED_TABLE ITEMS_MAX
#
# A function that succeeds appends its items to PATH.items, and one line of JSON to PATH.parts. START_PATH is the PATH
# of the first inventory.
# shellcheck shell=bash disable=SC2154

_root=$1 _inventory=$2 _start=$3 _skipped_table=$4 _items_max=$5
: >"$_inventory.items"
: >"$_inventory.parts"

# Runs a command that prints its part, and writes its items to PATH.new.
_add_part() {
    local part
    : >"$_inventory.new"
    part=$("$@") || { rm "$_inventory.new"; return 1; }
    cat "$_inventory.new" >>"$_inventory.items" || return
    rm "$_inventory.new"
    printf '%s\n' "$part" >>"$_inventory.parts" || return
    echo listed # a listing may pass the output to grep, which fails without any
}

_read_store() {
    local program='import sys; sys.path[0] = sys.argv.pop(1); import scenarios.drill.servers.harms.key_reader as reader'
    "$_python" -sSBc "$program; reader.main(*sys.argv[1:])" "$_root" "$_inventory.new" "$_items_max" "$@"
}

_read_postgres() {
    _run_psql -v items="$_inventory.new" -v skipped="$_skipped_table" -v items_max="$_items_max" \
        -v others="$_inventory.others" "$@" <"$_root/scenarios/drill/servers/harms/postgres.sql"
}

list_postgres() {
    local other others
    START_PARTS=$_start.parts _add_part _read_postgres "$@" || return
    others=$(<"$_inventory.others")
    while IFS= read -r other; do
        [ -z "$other" ] || START_PARTS=$_start.parts _add_part _read_postgres -v other="$other" "$@" || return
    done <<<"$others"
}

list_redis_keys() { _add_part _read_store redis_keys "$@"; }
track_redis_keys() { list_redis_keys "$@"; }
list_redis_settings() { _add_part _read_store redis_rights "$@"; }
list_etcd_keys() { _add_part _read_store etcd_keys "$@"; }
list_etcd_members() { echo listed; }
list_etcd_users() { echo listed; }
list_config() { echo listed; }
