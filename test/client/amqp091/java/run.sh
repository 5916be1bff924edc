#!/usr/bin/env bash
# Runs a program of this folder with the libraries that Maven has in its cache, or downloads. Takes its file and the endpoint.
set -euo pipefail
cd "$(dirname "$0")"
classpath=$(../../../../node_modules/.bin/node ../../maven.ts pom.xml)
java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$classpath" "$1" "$2"
