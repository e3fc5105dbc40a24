#!/bin/bash
# A deploy step for build machines without the perigee program, using curl:
#
#   PERIGEE_API=https://perigee:7300 ./deploy-curl.sh web/prod/checkout spec.json
#
# PERIGEE_TOKEN is the access token, if the scheduler requires one, and PERIGEE_CA a file with
# the CA of its certificate, if the system does not trust that. spec.json is the output of
# `perigee render checkout.yaml --stage prod --checksums -o json`, for one job.
set -euo pipefail

job=${1:?usage: deploy-curl.sh JOB SPEC}
spec=${2:?usage: deploy-curl.sh JOB SPEC}
: "${BUILD_TAG:?names the build}"
deploys=${PERIGEE_API:-http://127.0.0.1:7300}/v1/jobs/$job/deploys
answer=$(mktemp)
# The token is in a private file, because other users can see the arguments of curl.
token=$(mktemp)
trap 'rm -f "$answer" "$token"' EXIT
[ -z "${PERIGEE_TOKEN:-}" ] || echo "Authorization: Bearer $PERIGEE_TOKEN" >"$token"
send() { curl -sS ${PERIGEE_CA:+--cacert "$PERIGEE_CA"} -o "$answer" -H @"$token" --retry 10 --retry-delay 3 --retry-connrefused "$@"; }

# field NAME prints the first field of that name in the last response, if there is one.
field() { { grep -o "\"$1\": *\"\?[^\",}]*" "$answer" || true; } | head -n 1 | sed 's/^[^:]*: *"\{0,1\}//'; }

# scaling prints the state of the job's scaling in the last response, if there is one.
scaling() { tr -d ' \n' <"$answer" | sed -n 's/.*"scaling":{"state":"\([a-z_]*\)".*/\1/p'; }

# render prints a list of specs, and the API takes one.
object=$(sed '1s/^\[//; $s/]$//' "$spec")

# The idempotency key makes retries safe: the request is executed only once. It has the job, since
# a build may deploy several.
code=$(send -w '%{http_code}' -X POST "$deploys" -H 'Content-Type: application/json' -H "Idempotency-Key: $BUILD_TAG-$job" \
	-d "{\"spec\": $object, \"author\": \"jenkins\", \"message\": \"$BUILD_TAG\"}")
case $code in
200 | 201) ;;
*)
	echo "The deploy was refused with $code:" >&2
	cat "$answer" >&2
	exit 1
	;;
esac
number=$(field number)
echo "deploy $number of $job, for $BUILD_TAG"

# A spec that changes at most the number of instances starts no deploy. The job has its outcome.
if [ "$(field state)" = succeeded ] && [ -n "$(scaling)" ]; then
	while [ "$(scaling)" = in_progress ]; do
		sleep 2
		send -f "${deploys%/deploys}"
	done
	state=$(scaling)
	echo "scaling of $job: ${state:-superseded}"
	[ "$state" = succeeded ]
	exit
fi

# The response arrives when the deploy ends, when it pauses after a failure
# (update.on_failure: pause), or after five minutes.
state=$(field state)
while { [ "$state" = in_progress ] || [ "$state" = rolling_back ]; } && [ -z "$(field failed)" ]; do
	send -f "$deploys/$number?wait=5m"
	state=$(field state)
done
reason=$(field reason)
[ -n "$reason" ] || reason=$(field failed)
echo "deploy $number of $job: $state${reason:+: $reason}"
[ "$state" = succeeded ]
