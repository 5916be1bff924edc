# Command lines that release 98695bed added, for a peer that runs; `commands.txt` is what that release printed.
say grapevine log create accounts
say grapevine log append accounts '{"balance":10}' --key ann --expect none
say grapevine log append accounts '{"balance":99}' --key ann --expect none
say grapevine log append accounts '{"balance":7}' --key ann --expect 0
say grapevine log read accounts --from earliest --count 2
say grapevine log read accounts --key ann
say grapevine log consume accounts audit --from earliest --count 2 --exec cat
grapevine log status accounts --group audit --json | grep -o audit | head -1

say grapevine exchange declare orders --type topic
say grapevine exchange bind orders eu --route 'eu.*'
say grapevine exchange publish orders hello --route eu.created --mandatory
say grapevine exchange publish orders lost --route us.created --mandatory
say grapevine queue receive eu --wait 20s --ack
grapevine exchange list --json | grep -o '"route":"eu.\*"'

say grapevine pub audit.login ann
say grapevine sub 'audit.*' --from earliest --count 1 --timeout 20s
say grapevine topics rm audit.login --yes
grapevine topics --json | grep -c audit.login
true
