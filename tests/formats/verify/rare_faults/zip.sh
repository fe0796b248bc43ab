seq 99 > a; zip -qX plain.zip a; zip -qX -fz large.zip a; zip -qX -P secret locked.zip a

# The end record has 22 bytes, and the locator of zip64 has 20.
changed plain.zip -18 '\1'
says 3 'last part of a split zip' verify bad.zip; refuses unzip -t bad.zip

changed large.zip -14 '\2\0\2'
says 1 'differs from the zip64 end record' verify bad.zip; refuses unzip -t bad.zip

changed large.zip -33 '\7'
says 1 'locator does not lead' verify bad.zip

# Flag 0x40 stands for the strong encryption of PKWARE.
changed locked.zip 6 '\x49'; put bad.zip -61 '\x49'
says 3 'unsupported cipher' verify bad.zip

head -c -30 plain.zip > cut.zip
says 3 'too much memory' list --salvage cut.zip --limit compared-bytes=1

head -c -22 plain.zip > bad.zip
says 1 'before its end record' verify bad.zip; refuses unzip -t bad.zip
changed plain.zip -14 '\2\0\2'
says 1 'counts 2 members' verify bad.zip; refuses unzip -t bad.zip
changed plain.zip -10 '\1'
says 1 'the end record says 1' verify bad.zip; refuses unzip -t bad.zip

bytes 504b0506 "$(printf %036d 0)" > empty.zip
says 1 'the zip file has no members' verify empty.zip

says 3 'encrypted, so its content was not checked' verify locked.zip

(head -c -69 plain.zip; echo garbage; head -c -69 plain.zip) > bad.zip
says 1 '8 bytes without a member' list --salvage bad.zip

seq 99999 > long; zip -qX0 stored.zip long; zip -qX -Z bzip2 bzip2.zip long
says 3 output-bytes verify stored.zip --limit output-bytes=1000
says 3 output-bytes verify bzip2.zip --limit output-bytes=200000
