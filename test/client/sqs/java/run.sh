#!/usr/bin/env bash
# Runs Flow.java with the libraries that Maven has in its cache, or downloads. Takes the endpoint.
set -euo pipefail
cd "$(dirname "$0")"
classpath=$(../../../../node_modules/.bin/node ../../maven.ts pom.xml)
java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$classpath" Flow.java "$1"
