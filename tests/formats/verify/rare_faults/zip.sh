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
