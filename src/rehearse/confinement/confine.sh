# Builds a file system that has only the given mounts, and runs a program there without any privileges. This is the
# first process of new namespaces, so all other processes in them end with it.
# Usage: confine.sh NEW_ROOT USER_ID|same keep-ids|hide-ids [SOURCE TARGET OPTIONS]... -- PROGRAM ARGUMENT...
set -eu
root=$1 user=$2 ids=$3
shift 3

# The program may create directories and links here, such as the locations of tablespaces.
umask 0
mount -n -t tmpfs -o size=1m,nr_inodes=4096,mode=777,nosuid,nodev sandbox "$root"
mkdir "$root/etc" "$root/tmp" "$root/.host"
echo 'veritar:x:65534:65534::/rehearsal:/bin/sh' >"$root/etc/passwd"
echo 'veritar:x:65534:' >"$root/etc/group"

while [ "$1" != -- ]; do
    source=$1 target=$root$2 options=$3
    shift 3
    if [ "$options" = link ]; then
        mkdir -p "${target%/*}"
        ln -s "$source" "$target"
        continue
    elif [ -d "$source" ]; then
        mkdir -p "$target"
    elif [ ! -e "$target" ]; then
        [ -d "${target%/*}" ] || mkdir -p "${target%/*}"
        : >"$target"
    fi
    mount -n --rbind -o "$options" "$source" "$target"
    if [ "${options%%,*}" = ro ] && [ -w "$target" ]; then
        echo "$source cannot be made read-only" >&2
        exit 1
    fi
done
shift

if [ "$ids" = keep-ids ]; then
    mkdir "$root/.inner"
    mount -n --rbind "$root" "$root/.inner"
fi

cd "$root"
enter=
if pivot_root . .host 2>/dev/null; then
    cd /
    # `umount` reads the list of mounts.
    ln -s .host/proc /proc
    umount -n -l /.host
    rm /proc
else
    # Docker refuses `pivot_root` even with CAP_SYS_ADMIN. The new root then covers the old one.
    mount -n --move "$root" /
    enter='chroot .'
fi
umask 077

identity=
[ "$user" = same ] || identity="--reuid=$user --regid=$user --clear-groups"
# Either way, the program has no capabilities, and can neither change the mounts nor create namespaces.
if [ "$ids" = keep-ids ]; then
    # Linux refuses new user namespaces after `chroot`.
    enter='chroot .inner'
    restrict='--inh-caps=-all --bounding-set=-all --securebits=+noroot,+noroot_locked'
else
    # In a user namespace without any IDs, the program sees itself as 65534, so PostgreSQL does not take it for root.
    restrict='unshare --user'
fi
$enter setsid setpriv $identity --no-new-privs $restrict \
    sh -c 'cd /rehearsal && unset OLDPWD && echo confined && exec "$@"' sh "$@"
# This line keeps the shell from replacing itself with the program.
exit $?
