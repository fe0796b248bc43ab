# Usage: refused_key TEXT LABEL HEX [HEADERS]
refused_key() {
    printf -- "-----BEGIN $2 PRIVATE KEY-----\n${4:-}%s\n-----END $2 PRIVATE KEY-----\n" "$(bytes "$3" | base64 -w64)" > key.pem
    probed 1 "$1" private-key key.pem; refuses openssl pkey -check -in key.pem -passin pass:secret
}
refused_key 'scalar of 33 bytes' EC "3032 020101 0421 $(printf 01%.0s {1..33}) a00a 0608 2a8648ce3d030107"
refused_key 'without a curve' EC "3025 020101 0420 $(printf 01%.0s {1..32})"
refused_key 'not a multiple' ENCRYPTED '3011 300c 060a 2a864886f70d010c0103 0401 00'
refused_key 'the DEK-Info header' EC 010203 "Proc-Type: 4,ENCRYPTED\nDEK-Info: AES-256-CBC,$(printf %032d 0)\n\n"
refused_key 'tag longer than one byte' EC '3006 020101 1f0100'
refused_key 'shortest form' EC '3007 020101 048101 01'
refused_key 'no data between' EC ''
refused_key 'data after the padding' EC 010203 'AA==\n'

openssl req -x509 -newkey rsa:512 -sha1 -nodes -subj /CN=weak -keyout key.pem -outform der -out weak.der 2> log
probed 0 '512 bits' certificate weak.der
says 0 'which can be forged' verify probed.tar --rules site.toml --verbose

# The second time is the end of the validity.
changed weak.der $(($(offset_of weak.der 'Z\x17\x0d') + 3)) 01
probed 1 'before it becomes valid' certificate bad.der
changed weak.der $(($(offset_of weak.der '\x55\x1d\x13\x01\x01') + 4)) '\2'
probed 1 'boolean is not one byte' certificate bad.der; refuses openssl x509 -inform der -in bad.der

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -sha3-256 -nodes -subj /CN=rare -keyout key.pem -out rare.pem 2> log
probed 0 PASS certificate rare.pem
says 0 certificate/unknown verify probed.tar --rules site.toml --verbose
