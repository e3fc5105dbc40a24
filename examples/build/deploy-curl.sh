#!/bin/bash
# A deploy step for build machines without the perigee program, using curl:
#
#   BUILD_TAG=checkout-7 PERIGEE_API=https://perigee:7300 ./deploy-curl.sh web/prod/checkout spec.json
#
# PERIGEE_TOKEN is the access token, if the scheduler requires one, and PERIGEE_CA a file with
# the CA of its certificate, if the system does not trust that. spec.json is the output of
# `perigee render checkout.yaml --stage prod --checksums -o json`, for one job.
set -euo pipefail

job=${1:?usage: deploy-curl.sh JOB SPEC}
spec=${2:?usage: deploy-curl.sh JOB SPEC}
: "${BUILD_TAG:?names the build}"
api=${PERIGEE_API:-http://127.0.0.1:7300}
answer=$(mktemp)
# The token is in a private file, because other users can see the arguments of curl.
token=$(mktemp)
trap 'rm -f "$answer" "$token"' EXIT
[ -z "${PERIGEE_TOKEN:-}" ] || echo "Authorization: Bearer $PERIGEE_TOKEN" >"$token"

# send CURL_ARGUMENT... saves the response in $answer, and its status in $code. All requests are idempotent, so it
# repeats them for about two minutes of a failover. curl's own --retry gives up if a connection breaks.
send() {
	local status
	for _ in {1..40}; do
		status=0
		code=$(curl -sS ${PERIGEE_CA:+--cacert "$PERIGEE_CA"} -o "$answer" -w '%{http_code}' -H @"$token" \
			--connect-timeout 10 --max-time 330 "$@") || status=$?
		case $status:$code in
		0:408 | 0:429 | 0:50[0234]) ;;
		0:2??) return ;;
		0:*) break ;;
		[123]:* | 60:* | 77:* | 127:*) exit $status ;; # a wrong URL or certificate, or no curl
		esac
		sleep 3
	done
	[ $status = 0 ] || exit $status
	echo "The request was refused with $code:" >&2
	cat "$answer" >&2
	exit 1
}

# field NAME prints the first field of that name on the standard input, if there is one.
field() {
	{ grep -Eo "\"$1\": *(\"([^\"\\]|\\\\.)*|[^\",}]*)" || true; } | sed -n '1s/^[^:]*: *"\{0,1\}//p'
}

# outcome NAME prints a field of the outcome, which is the last response or the end of it.
outcome() { tr -d '\n' <"$answer" | sed 's/.*"outcome": *{//' | field "$1"; }

# render prints a list of specs, and the API takes one.
object=$(sed '1s/^\[//; $s/]$//' "$spec")

# The idempotency key makes retries safe: the request is executed only once. It has the job, since
# a build may deploy several.
send -X POST "$api/v1/jobs/$job/deploys" -H 'Content-Type: application/json' -H "Idempotency-Key: $BUILD_TAG-$job" \
	-d "{\"spec\": $object, \"author\": \"jenkins\", \"message\": \"$BUILD_TAG\"}"
number=$(field number <"$answer")
echo "deploy $number of $job, for $BUILD_TAG"

# The scheduler decides the outcome, also if the spec needs no deploy. It responds then, or after 30 seconds.
while [ "$(outcome state)" = in_progress ]; do
	send "$api$(outcome url)?wait=30s"
done
state=$(outcome state)
reason=$(outcome reason)
subject="deploy $number"
[ -n "$(outcome deploy)" ] || subject=scaling
if [ "$state" = deferred ]; then
	echo "$subject of $job starts when the job is resumed"
	exit 0
fi
echo "$subject of $job: $state${reason:+: $reason}"
[ "$state" = succeeded ]
