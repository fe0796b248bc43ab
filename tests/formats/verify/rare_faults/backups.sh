mkdir -p b site/inner; seq 99 > site/inner/a
to=(--to b --unencrypted)

says 2 'is inside' backup files site site/inner "${to[@]}"
says 2 'contains a user or password' backup files site "${to[@]}" --ping http://user@127.0.0.1:1/
echo token > token; chmod 600 token
says 2 'invalid host' backup ucp-api --url https://a..b --token-file token --ca token "${to[@]}"
rm -r b; mkdir b

says 0 PASS backup files site "${to[@]}"
says 3 'the selected series are ignored' status b --series site --ignore-cluster command

sed -i 's/"troubles": \[/&"the engine has not started"/' b/*.json
says 1 'its run ended with an error' status b
rm b/*

touch -d 2020-01-01 site/inner/a
says 0 PASS backup command --name chain "${to[@]}" -- tar -g state -c site
sed -i 's/"created": "20../"created": "2021/' b/*.json; sleep 0.02; seq 98 > site/new
says 0 'despite --level full' backup command --name chain --level full "${to[@]}" -- tar -g state -c site
says 0 'no recent full backup' backup command --name chain --keep-last 1 "${to[@]}" -- tar -g state -c site
rm b/*

# The script hides that it packs only new files, and those are as large as the old ones.
mkdir data; seq 999 | tee data/old-{a..e} > log; touch -d 2020-01-01 data/*; echo 'tar -c data' > job
says 0 PASS backup command --name hidden "${to[@]}" -- sh job
sleep 1; seq 2 1000 | tee data/new-{f..j} > log; echo 'tar -c data/new-*' > job
says 4 'nothing shows that this backup is full' backup command --name hidden --keep-last 1 "${to[@]}" -- sh job
rm b/*

mkdir -p many/{a..k}x; seq 99 | tee many/{a..k}x/{1..3} > log; seq 9999 > many/large
says 0 PASS backup files many "${to[@]}"
rm -r many/?x
says 0 '11 items are lost in all' backup files many "${to[@]}" --keep-last 1
says 0 'it has the last copy of the directory many/' status b
