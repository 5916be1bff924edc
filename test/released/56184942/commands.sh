# Command lines that release 56184942 added, for a peer that runs; `commands.txt` is what that release printed.
say grapevine tenant create acme --max-storage 10GB
say grapevine namespace create acme/shop --max-queues 100
grapevine tenant show acme --json | grep -o acme/shop

say grapevine subject publish home/kitchen 21.5 --retain
say grapevine subject subscribe 'home/#' --retained --count 1

say grapevine log create priced
say grapevine log bind priced --queue packing
say grapevine log append priced teapot
say grapevine queue receive packing --wait 20s --ack
say grapevine queue set packing --dead-letter unpacked
grapevine queue show packing --json | grep -o unpacked | head -1
say grapevine queue delete packing --yes

echo 'a long password' | say grapevine user create shop
say grapevine user set-permissions shop --configure '^shop' --write '.*' --read '^shop'
grapevine user list --json | grep -o '"read":"^shop"'

grapevine backup peer.tgz >/dev/null && grapevine restore peer.tgz --check >/dev/null && echo 'the backup is whole'
true
