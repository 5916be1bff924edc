# Command lines and requests written against the released version, for a peer that runs; `commands.txt` is what that version printed.
say grapevine pub greetings one 'two words'
printf 'three\nfour' | say grapevine pub greetings --key k --header h=1 --confirm 0
say grapevine sub greetings --from earliest --count 4
say grapevine sub greetings --from 10m --name me --count 1 --timeout 10s
say grapevine sub greetings --name me --count 3 --timeout 10s
say grapevine sub greetings --count 1 --timeout 300ms
printf '{"id":1,"who":"a"}\n{"id":2,"who":"b"}\n' > orders.json
say grapevine pub orders --file orders.json --key-field who --codec json
say grapevine pub orders 'no json' --codec json
grapevine sub orders --from earliest --count 1 --json | grep -o '"key":"a"'
say grapevine consume orders --group work --from earliest --count 2 --idle 20s --max-receives 3 --lease-ms 4000 \
  --exec 'echo "$GRAPEVINE_TOPIC $GRAPEVINE_GROUP $GRAPEVINE_KEY $GRAPEVINE_ATTEMPT $(cat)"'
grapevine groups orders --json | grep -o '"name":"work"'
say grapevine groups seek orders work earliest
say grapevine consume orders --group work --count 2 --idle 20s

say grapevine queue send jobs usual --visibility 30s --max-receives 5
say grapevine queue send jobs urgent --priority 9 --header h=1
say grapevine queue receive jobs --max 1 --wait 10s --ack
receipt=$(grapevine queue receive jobs --wait 10s --json | sed -E 's/.*"receipt":"([^"]*)".*/\1/')
grapevine queue stats jobs --json | grep -o '"inFlight":1'
grapevine queue ack jobs "$receipt" --extend 1m && echo extended
grapevine queue ack jobs "$receipt" && echo acknowledged
say grapevine queue send jobs later --delay 1h
say grapevine queue browse jobs
say grapevine queue redrive jobs
say grapevine queue purge jobs
grapevine queue list --json | grep -o '"name":"jobs"'

grapevine respond upper --exec 'tr a-z A-Z' --count 1 &
# Requests are refused until the responder has started.
until answer=$(say grapevine request upper hello --timeout 9s 2>/dev/null); [[ $answer != *exit* ]]; do sleep 0.2; done
echo "$answer"
wait $!
say grapevine request nobody hello

grapevine status --json | grep -o '"mesh": *"open"'
say grapevine friends --json
grapevine topics | grep -o greetings
grapevine top --once | grep -o '^PEER'
grapevine open --print | grep -o '^http://127.0.0.1:'
id=$(grapevine sub greetings --from earliest --count 1 --json | sed -E 's/.*"id":"([^"]*)".*/\1/')
grapevine why "$id" | grep -o greetings | head -1
grapevine pub 'wrong name' x 2>/dev/null || echo "exit $?"

# The local API, as other languages use it.
folder=$XDG_DATA_HOME/grapevine/default
api=http://$(sed -E 's/.*"api": *"([^"]*)".*/\1/' "$folder/peer.json")
ask() { curl -sS -H "Authorization: Bearer $(cat "$folder/token")" -H 'Content-Type: application/json' "$@"; }
ask "$api/v1/records?topic=orders&max=1" | grep -o '"value":"[^,]*'
ask "$api/v1/records" -d '{"topic":"api","value":"one","key":"k","headers":{"h":"1"},"confirm":0}' | grep -o '"index":0'
ask "$api/v1/queue/stats" -d '{"queue":"jobs","options":{}}' | grep -o '"records":[0-9]*'
ask "$api/v1/queue/receive" -d '{"queue":"jobs","options":{"visibilityMs":1000},"max":1,"waitMs":100}'
echo
ask "$api/v1/nothing" -o /dev/null -w '%{http_code}\n'
curl -sS "$api/v1/status" -o /dev/null -w '%{http_code}\n'
