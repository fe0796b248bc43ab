# Creates the namespaces, runs confine.sh as their first process, and ends them when veritar ends.
# Usage: enter.sh root|user TEXT_OF_CONFINE.SH ARGUMENT...
# Standard output is a socket, so veritar can also send on it.
caller=$1 script=$2
shift 2

if [ "$caller" = root ]; then
    # This shell is already in a new user namespace, and waits until veritar has mapped the user IDs.
    echo unmapped
    read -r _ <&1 || exit
    user_namespace=
else
    user_namespace='--user --map-root-user'
fi

# The socket closes even if veritar is killed. This process is outside the namespaces, so the program cannot stop it.
(
    read -r _
    kill -s KILL 0
) <&1 2>/dev/null &
watchdog=$!

unshare $user_namespace --mount --pid --net --ipc --uts --fork --kill-child sh -c "$script" confine "$@"
status=$?
kill "$watchdog"
wait "$watchdog" 2>/dev/null
exit "$status"
