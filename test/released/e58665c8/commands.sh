# Command lines that release e58665c8 added, for a peer that runs; `commands.txt` is what that release printed.
echo 'queues: [{ name: orders, maxReceives: 3 }]' > shop.yaml
say grapevine apply shop.yaml --dry-run
say grapevine apply shop.yaml
grapevine export | grep -o 'maxReceives.*3'

say grapevine queue send orders teapot
say grapevine queue pause orders
say grapevine queue receive orders --wait 1s --ack
say grapevine queue resume orders
say grapevine queue migrate orders
grapevine queue show orders --json | grep -o '"engine":"log"' | head -1
say grapevine queue receive orders --wait 20s --ack
grapevine inventory --json | grep -o '"name":"orders"' | head -1
true
