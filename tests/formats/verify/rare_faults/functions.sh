# Usage: says EXIT TEXT ARGUMENT...
# Prints the report of veritar, unless it has this exit code and this text.
says() {
    local report exit=0
    report=$(VERITAR_ALLOW_UNKNOWN=true veritar "${@:3}" 2>&1) || exit=$?
    [[ $exit = "$1" && $report = *"$2"* ]] || echo "expected $1 and '$2', but got $exit: $report"
}

# Usage: refuses COMMAND...
refuses() {
    if "$@" >/dev/null 2>&1; then echo "accepted by: $*"; fi
}

# Usage: put FILE OFFSET FORMAT
# Overwrites bytes. A negative offset counts from the end.
put() {
    printf -- "$3" | dd of="$1" bs=1 seek=$(($2 < 0 ? $(stat -c %s "$1") + $2 : $2)) conv=notrunc status=none
}

# Usage: changed FILE OFFSET FORMAT
# Like `put`, for a copy whose name is `bad` and the suffix of the file.
changed() {
    cat "$1" > "bad.${1##*.}"
    put "bad.${1##*.}" "$2" "$3"
}

# Usage: bytes HEX
bytes() {
    printf "$(sed 's/ //g; s/../\\x&/g' <<<"$*")"
}

# Usage: probed EXIT TEXT PROBE FILE [SETTINGS]
probed() {
    printf "schema = 1\nid = 'site'\n[[entry]]\npath = '%s'\nprobe = { kind = '%s' %s }\n" "$4" "$3" "${5:-}" > site.toml
    tar -cf probed.tar "$4" site.toml
    says "$1" "$2" verify probed.tar --rules site.toml --rules none
}

# Usage: offset_of FILE PATTERN
offset_of() {
    LC_ALL=C grep -aobP "$2" "$1" | cut -d: -f1 | sed -n 1p
}
