# Prints a command line, then the output of the command, and its exit code unless that is 0.
say() {
  echo "# $*" | cut -c 1-100
  "$@" | sed 's/^/  /'
  local code=${PIPESTATUS[0]}
  [ "$code" = 0 ] || echo "  exit $code"
}
