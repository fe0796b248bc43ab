mkdir missed order replicas b
for day in 10 11 12 13 14 15 18 19 20; do cp "$corpus/good/dtr-2.5.3-metadata.tar.gz" missed/dtr-2026-11-$day.tgz; done
says 0 'warning[audit/missed-backups] DTR' audit missed --parts dtr --at 2026-11-21 --no-steps

cp "$corpus"/cluster/{ucp,dtr}-* order; cp "$corpus"/cluster/swarm-* order/swarm-2026-11-20T115900Z.tgz
says 0 'after UCP' audit order --parts swarm,ucp,dtr --at 2026-11-21 --no-steps --verbose

cp "$corpus"/cluster/images-* replicas; cp "$corpus"/cluster/dtr-* replicas/dtr-metadata-ffffffffffff-2026-11-20T111500Z.tgz
says 0 'comes from replica ffffffffffff' audit replicas --parts dtr,images --at 2026-11-21 --no-steps --verbose

seq 99 > a
for name in one two; do says 0 PASS backup command --name shop --suffix $name.tar --to b --unencrypted -- tar -c a; done
printf '[series.%s]\nfiles = "*%s.tar"\n' one one two two > tables.toml
says 3 'which has another table' audit b --config tables.toml
printf '[series.%s]\nfiles = "*%s.tar"\n' one one two ne > tables.toml
says 3 audit/series-overlap verify b --config tables.toml

veritar verify "$corpus"/cluster/swarm-* --format json |
    sed 's/"facts": {/& "interlock_configs": ["com.docker.ucp.interlock.conf-1"],/' > swarm.json
says 0 audit/interlock audit swarm.json --format json

veritar verify "$corpus"/cluster/{swarm,ucp}-* --format json > two.json
says 2 'the report covers 2 archives' diff two.json "$corpus"/cluster/swarm-*
