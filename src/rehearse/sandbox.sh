# Runs a program where it can reach and change nothing but its work directory. This is the first process of new namespaces, so all
# processes and mounts in them end with it: when veritar closes the pipe on its standard input, or is killed.
# Usage: sandbox.sh WORK_DIRECTORY PROGRAM ARGUMENT...
set -eu
exec 3<&0 </dev/null
work=$1
shift

# An own /etc, because engines store keys there. Programs need only these files.
mkdir "$work/etc" "$work/tmp"
for name in alternatives group ld.so.cache ld.so.conf ld.so.conf.d nsswitch.conf passwd; do
    if [ -e "/etc/$name" ]; then cp -RP "/etc/$name" "$work/etc/"; fi
done
echo '127.0.0.1 localhost' >"$work/etc/hosts"
# Hides the sockets of the machine's own services, such as containerd. Without -n, `mount` would make a directory in the machine's own /run.
mount -n -t tmpfs -o mode=755 tmpfs /run
if [ -d /var/run ] && [ ! -L /var/run ]; then mount --bind /run /var/run; fi
mount --bind "$work" "$work"
mount --bind "$work/etc" /etc
# Some settings of the kernel are the same in all namespaces.
mount --bind /proc/sys/kernel /proc/sys/kernel
while read -r _ point type _; do
    case "$type:$point" in
        *:"$work" | *:"$work"/* | *:/etc | *:/run | *:/run/* | *:/var/run | proc:/proc | cgroup*:* | devpts:* | devtmpfs:*) ;;
        *) mount -o remount,bind,ro "$point" 2>/dev/null || : ;;
    esac
done </proc/self/mounts
for directory in / /opt /var /var/lib /var/lib/docker /proc/sys/kernel; do
    if [ -w "$directory" ]; then
        echo "$directory cannot be made read-only"
        exit 1
    fi
done
ip link set lo up

{
    readlink /proc/self/ns/net
    tail -n +3 /proc/net/dev
} >"$work/isolation.new"
mv "$work/isolation.new" "$work/isolation"
# Waits until veritar has checked the isolation.
read -r _ <&3
(
    status=0
    env -i PATH="$work/bin" HOME="$work/tmp" TMPDIR="$work/tmp" "$@" >"$work/log" 2>&1 3<&- || status=$?
    echo "$status" >"$work/exit"
) &
end=
read -r end <&3 || :
if [ -z "$end" ]; then
    # veritar was killed. The next run removes the rest, but nobody may read restored secrets until then.
    kill -s KILL -- -1
    rm -rf "$work/data"
fi
