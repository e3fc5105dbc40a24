# The end-to-end tests of release 38c3ddc that must fail with this version: see "Tests of releases" in CONTRIBUTING.md.

- test: e2e TestBalancer
  at: balancer_test.go:191
  error: the deploy waits for its load balancer
  cause: text for people
  reason: A rollout says "is waiting for" instead of "waits for".

- test: e2e TestServerSet_DeployWaitsForZooKeeper
  at: serverset_test.go:210
  error: the deploy says what it waits for
  cause: text for people
  reason: A rollout says "is waiting to" instead of "waits to".

- test: e2e TestWorkflows_ExplainWhyTheyAreBlocked
  at: workflow_test.go:143
  error: both tasks wait
  cause: text for people
  reason: explain says "is pending" instead of "waits".

- test: e2e TestTasks_OfPEXFiles/SidecarKeepsFailing
  at: sidecars_test.go:87
  error: sidecar shipper is crash-looping
  cause: text for people
  reason: explain says "is running, but" instead of "runs, but".
- test: e2e TestTasks_InImages/SidecarKeepsFailing
  at: sidecars_test.go:87
  error: sidecar shipper is crash-looping
  cause: text for people
  reason: explain says "is running, but" instead of "runs, but".
- test: e2e TestTasks_InDocker/SidecarKeepsFailing
  at: sidecars_test.go:87
  error: sidecar shipper is crash-looping
  cause: text for people
  reason: explain says "is running, but" instead of "runs, but".

- test: e2e TestContainers_OfDocker/ListensOnLoopback
  at: containers_bridge_test.go:47
  error: port http (tcp) is unreachable
  cause: text for people
  reason: explain says "is running, but" instead of "runs, but".

- test: e2e TestDocs_Canary
  at: docs_test.go:112
  error: waiting for promotion
  cause: text for people
  reason: The old manual has the old wording of a deploy's progress.

- test: e2e TestDocs_Rolling
  at: docs_test.go:99
  error: rolling out to 0 of 0 instances
  cause: text for people
  reason: The old manual has the old wording of a deploy's progress.

- test: e2e TestPorts_InDocker/FixedPort
  at: ports_test.go:208
  error: has assigned
  cause: text for people
  reason: plan says "has assigned" instead of "has given".

- test: e2e TestTasks_OfPEXFiles/RunGetsMemoryByEarlierRuns
  at: run_test.go:141
  error: 80MiB, based on earlier runs
  cause: text for people
  reason: plan says "based on" instead of "by what".
- test: e2e TestTasks_InImages/RunGetsMemoryByEarlierRuns
  at: run_test.go:141
  error: 80MiB, based on earlier runs
  cause: text for people
  reason: plan says "based on" instead of "by what".
- test: e2e TestTasks_InDocker/RunGetsMemoryByEarlierRuns
  at: run_test.go:141
  error: 80MiB, based on earlier runs
  cause: text for people
  reason: plan says "based on" instead of "by what".

- test: e2e TestTasks_InImages/TagThatMoves
  at: images_test.go:115
  error: the tag now has another digest
  cause: text for people
  reason: The warning is reworded.
- test: e2e TestTasks_InDocker/TagThatMoves
  at: images_test.go:115
  error: the tag now has another digest
  cause: text for people
  reason: The warning is reworded.

- test: e2e TestUsage_OfATaskThatWorks
  at: usage_test.go:40
  error: Usage <small>measured
  cause: text for people
  reason: The heading on a task's page has the age of the measurement.

- test: e2e TestUI_ShowsRepositoriesPoolsAndTheQueue
  at: browser_repositories_test.go:54
  error: Held by
  cause: text for people
  reason: The page of pools has another column.

- test: e2e TestUI_ShowsWhatNeedsAttention
  at: browser_attention_test.go:34
  error: No job matches
  cause: wrong result
  reason: The page's filter "failing" also listed jobs in other states. Those are under "needs attention".

- test: e2e TestTasks_InImages/RunsInOneContainer
  at: images_test.go:221
  error: no two runs share a container
  cause: wrong result
  reason: A run saw the files that an earlier run had written to the image, by which the test recognizes a container.
- test: e2e TestTasks_InDocker/RunsInOneContainer
  at: images_test.go:221
  error: no two runs share a container
  cause: wrong result
  reason: A run saw the files that an earlier run had written to the image, by which the test recognizes a container.

- test: e2e TestTasks_OfPEXFiles/RunIsRetried
  at: run_test.go:105
  error: '"stream":"stderr"'
  cause: conflict with 102349f9
  reason: The objects of logs -o json have gained the field stream. Both releases compare the whole object.
- test: e2e TestTasks_InImages/RunIsRetried
  at: run_test.go:105
  error: '"stream":"stderr"'
  cause: conflict with 102349f9
  reason: The objects of logs -o json have gained the field stream. Both releases compare the whole object.
- test: e2e TestTasks_InDocker/RunIsRetried
  at: run_test.go:105
  error: '"stream":"stderr"'
  cause: conflict with 102349f9
  reason: The objects of logs -o json have gained the field stream. Both releases compare the whole object.

- test: e2e TestExec_LeavesNoOutputInTheSandbox/OnTheAgent
  at: exec_output_test.go:41
  error: should have 1 item(s), but has 0
  cause: conflict with 102349f9
  reason: The test looks for the nested container of exec, and that of 102349f9 requires that there is none.
- test: e2e TestExec_LeavesNoOutputInTheSandbox/InAnImage
  at: exec_output_test.go:41
  error: should have 1 item(s), but has 0
  cause: conflict with 102349f9
  reason: The test looks for the nested container of exec, and that of 102349f9 requires that there is none.

- test: e2e TestExec_OutputDoesNotAccumulateOnTheAgent
  at: exec_output_test.go:59
  error: the agent's copy of the output is empty
  cause: conflict with 102349f9
  reason: The test looks for the output file of that nested container.

- test: e2e TestExec_AsRootInAnImage/Mesos
  at: exec_image_test.go:60
  error: Should not be zero
  cause: conflict with 102349f9
  reason: The test requires that /dev/perigee-executor cannot be replaced, and that of 102349f9 that it is absent.
- test: e2e TestExec_AsRootInAnImage/Docker
  at: exec_image_test.go:60
  error: Should not be zero
  cause: conflict with 102349f9
  reason: The test requires that /dev/perigee-executor cannot be replaced, and that of 102349f9 that it is absent.

- endless: e2e TestContainers_OfMesos/FilesAndReadOnlyRoot
  cause: wrong result
  reason: It waits until a container with a host directory is reused, which gave runs a replaced directory.
- endless: e2e TestContainers_OfDocker/FilesAndReadOnlyRoot
  cause: wrong result
  reason: It waits until a container with a host directory is reused, which gave runs a replaced directory.

- &adopted-instance
  test: e2e TestState_RestoreFromADirectory
  at: state_test.go:88
  error: /changed/
  intermittent: true
  cause: wrong result
  reason: A restore killed all newer instances first, which took their service down. They now serve until replaced.
- {<<: *adopted-instance, test: e2e TestState_RestoreFromZooKeeper}

- test: e2e TestMirror
  at: mirror_test.go:130
  error: to the mirror
  cause: text for people
  reason: The test delays a copy until the second lookup. deploy now plans first, so there is no delay to report.

- test: e2e TestExecInDocker_InAWarmContainer
  at: exec_docker_test.go:136
  error: the previous run's command
  intermittent: true
  cause: conflict with 102349f9
  reason: The test looks for an earlier run's PID. Each run has its own PID namespace, where that number may be in use.

- endless: e2e TestVolumes_Cron
  cause: conflict with 102349f9
  reason: It polls for reserved CPUs, and may miss the short runs. The test of 102349f9 requires none without a run.

- test: e2e TestDeploy_FromABuild
  at: deploy_build_test.go:68
  error: repeats an earlier request
  cause: wrong result
  reason: A retried build reported that its version was deployed, although a later build had replaced it.
