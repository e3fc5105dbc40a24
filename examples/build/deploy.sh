#!/bin/bash
# A deploy step for builds, which uses the environment variables of Jenkins. Copy it into your
# repository, and write in the Jenkinsfile:
#
#   sh './deploy.sh checkout.yaml prod'
#
# It waits until the deploy ends, prints the result, and exits with 0 only if the new
# version runs. If you repeat it for the same build, it waits for the deploy that the first
# run started.
set -euo pipefail

file=${1:?usage: deploy.sh FILE STAGE}
stage=${2:?usage: deploy.sh FILE STAGE}
: "${GIT_COMMIT:?names the version to deploy}"
: "${BUILD_TAG:?names the build}"
perigee=${PERIGEE:-perigee}
# PERIGEE_API is the address of the scheduler, PERIGEE_TOKEN the access token, if the scheduler
# requires one, and PERIGEE_CA a file with the CA of its certificate, if the system does not trust
# that.

options=(--stage "$stage" --set "githash=$GIT_COMMIT" --yes --timeout "${TIMEOUT:-30m}"
	--idempotency-key "$BUILD_TAG-$stage-$(basename "$file")" --author "${BUILD_USER:-jenkins}" --message "$BUILD_TAG")
[ -z "${BUILD_URL:-}" ] || options+=(--link "build=$BUILD_URL")

# Print the changes to the build's log. Exit status 7 means that there are any.
plan=0
"$perigee" plan "$file" --stage "$stage" --set "githash=$GIT_COMMIT" || plan=$?
[ $plan -eq 0 ] || [ $plan -eq 7 ] || exit $plan

# If the build is aborted, stop watching. The deploy continues.
"$perigee" deploy "$file" "${options[@]}" &
deploy=$!
trap 'kill -INT $deploy 2>/dev/null' INT TERM
status=0
wait $deploy || status=$?
[ $status -le 128 ] || { status=0; wait $deploy || status=$?; } # wait was interrupted

case $status in
0) echo "$GIT_COMMIT was deployed to $stage." ;;
5) echo "Another deploy is in progress or paused, or this build has deployed something else to $stage. Nothing was changed." ;;
6) echo "No scheduler answers." ;;
8) echo "The token is missing, or does not permit this." ;;
10) echo "The deploy failed. Instances stay on what they run." ;;
11) echo "The deploy failed and was rolled back." ;;
12) echo "The deploy was cancelled and rolled back." ;;
13) echo "A later deploy, rollback or removal has superseded this build." ;;
14) echo "The deploy failed and is paused: resume, roll back or cancel it." ;;
124 | 130) echo "The deploy continues in the background." ;;
*) echo "The deploy did not start." ;;
esac
exit $status
