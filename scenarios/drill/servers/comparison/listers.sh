# The functions that a listing can call: . listers.sh THIS_DIRECTORY PYTHON
# docs/guides/server-causes.md describes them.
# shellcheck shell=bash

_listers=$1 _python=$2

_list_store() { "$_python" -IS "$_listers/store_lister.py" "$@"; }
list_redis_keys() { _list_store redis_keys "${@:1:2}"; }   # PORT [IGNORED_KEYS [EXPENDABLE_KEYS]]
track_redis_keys() { :; }                                  # the same, but only for ../harms/listers.sh
list_redis_settings() { _list_store redis_settings "$@"; } # PORT SERVER
list_etcd_keys() { _list_store etcd_keys "${@:1:2}"; }     # PORT [IGNORED_KEYS [EXPENDABLE_KEYS]]
list_etcd_members() { _list_store etcd_members "$@"; }     # PORT
list_etcd_users() { _list_store etcd_users "$@"; }         # PORT

# The settings keep the session out of the server's log, and make its output independent of the trainee's settings.
_run_psql() {
    local options='-c log_min_messages=panic -c log_statement=none -c log_min_duration_statement=-1'
    options+=' -c lock_timeout=4s -c statement_timeout=10s -c search_path=public -c row_security=off'
    options+=' -c TimeZone=UTC -c DateStyle=ISO -c jit=off -c default_transaction_isolation=read\ committed'
    options+=' -c IntervalStyle=postgres -c extra_float_digits=3 -c bytea_output=hex -c quote_all_identifiers=off'
    options+=' -c standard_conforming_strings=on -c idle_in_transaction_session_timeout=0 -c role=none'
    PGOPTIONS=$options PGAPPNAME=monitoring PGCONNECT_TIMEOUT=4 PGCLIENTENCODING=UTF8 \
        psql -XAtqw -F $'\t' -v ON_ERROR_STOP=1 -v VERBOSITY=terse "$@"
}

# Takes the options of psql, which must connect as a superuser.
list_postgres() {
    local word connection='' outcome
    for word; do
        word=${word#--dbname=}
        word=${word#-d}
        case $word in postgres://* | postgresql://* | password=* | *' password='* | *sslcert=* | service=*) connection=$word ;; esac
    done
    # psql ignores the exit code of a program that it runs, so postgres.sql writes the outcome to descriptor 4.
    {
        outcome=$(LISTER_PYTHON=$_python LISTER_FOLDER=$_listers LISTER_CONNECTION=$connection \
            _run_psql "$@" <"$_listers/postgres.sql" 4>&1 >&3) || return
    } 3>&1
    [ "$outcome" = complete ] || { echo "${outcome:-psql could not run pg_dump}" >&2; return 1; }
}

# Lists the lines `NAME = VALUE`, `NAME: VALUE` and `NAME VALUE` of a file, as parts of that file.
list_config() {
    [ -r "$1" ] || { echo "cannot read $1" >&2; return 1; }
    awk '{ gsub(/\t/, " "); sub(/^ +/, "") }
        /^(#|$)/ { next }
        {
            name = $0; sub(/[ =:].*/, "", name)
            value = substr($0, length(name) + 1); sub(/^ *[=:]? */, "", value)
            shown = value; sub(/ +#.*/, "", shown)
            print FILENAME ", " name "\t" shown "\t" value
        }' "$1"
}
