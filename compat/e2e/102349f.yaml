# The end-to-end tests of release 102349f that must fail with this version: see "Tests of releases" in CONTRIBUTING.md.

- endless: e2e TestContainers_OfMesos/FilesAndReadOnlyRoot
  cause: wrong result
  reason: It waits until a container with a host directory is reused, which gave runs a replaced directory.
- endless: e2e TestContainers_OfDocker/FilesAndReadOnlyRoot
  cause: wrong result
  reason: It waits until a container with a host directory is reused, which gave runs a replaced directory.

- &host-directory
  test: e2e TestDockerRun/2
  at: dockerrun_test.go:137
  error: no run got a warm container
  logs: ["dockerrun_test.go:115"]
  cause: wrong result
  reason: The seed's job has a host directory or may mount, so a reused container gave other results than a new one.
- {<<: *host-directory, test: e2e TestDockerRun/4}
- {<<: *host-directory, test: e2e TestDockerRun/5}
- {<<: *host-directory, test: e2e TestDockerRun/11}
- {<<: *host-directory, test: e2e TestDockerRun/13}
- {<<: *host-directory, test: e2e TestDockerRun/14}
- {<<: *host-directory, test: e2e TestDockerRun/18}
- {<<: *host-directory, test: e2e TestDockerRun/19}

- &interrupts
  test: e2e TestDockerRun/1
  at: dockerrun_test.go:123
  error: "mount /proc/interrupts: (absent) with docker run"
  logs: ["dockerrun_test.go:115"]
  cause: wrong result
  reason: Tasks could read this file, which Docker 28 masks, unlike the Docker of the test.
- {<<: *interrupts, test: e2e TestDockerRun/2}
- {<<: *interrupts, test: e2e TestDockerRun/3}
- {<<: *interrupts, test: e2e TestDockerRun/4}
- {<<: *interrupts, test: e2e TestDockerRun/5}
- {<<: *interrupts, test: e2e TestDockerRun/6}
- {<<: *interrupts, test: e2e TestDockerRun/7}
- {<<: *interrupts, test: e2e TestDockerRun/8}
- {<<: *interrupts, test: e2e TestDockerRun/9}
- {<<: *interrupts, test: e2e TestDockerRun/10}
- {<<: *interrupts, test: e2e TestDockerRun/11}
- {<<: *interrupts, test: e2e TestDockerRun/12}
- {<<: *interrupts, test: e2e TestDockerRun/13}
- {<<: *interrupts, test: e2e TestDockerRun/14}
- {<<: *interrupts, test: e2e TestDockerRun/15}
- {<<: *interrupts, test: e2e TestDockerRun/16}
- {<<: *interrupts, test: e2e TestDockerRun/17}
- {<<: *interrupts, test: e2e TestDockerRun/18}
- {<<: *interrupts, test: e2e TestDockerRun/19}
- {<<: *interrupts, test: e2e TestDockerRun/20}

- &agent-ip
  test: e2e TestDockerRun/1
  at: dockerrun_test.go:123
  error: "env LIBPROCESS_IP: (absent) with docker run"
  logs: ["dockerrun_test.go:115"]
  cause: wrong result
  reason: Tasks in the network of the host lacked this variable, which Mesos gives to its own tasks.
- {<<: *agent-ip, test: e2e TestDockerRun/2}
- {<<: *agent-ip, test: e2e TestDockerRun/3}
- {<<: *agent-ip, test: e2e TestDockerRun/4}
- {<<: *agent-ip, test: e2e TestDockerRun/5}
- {<<: *agent-ip, test: e2e TestDockerRun/6}
- {<<: *agent-ip, test: e2e TestDockerRun/8}
- {<<: *agent-ip, test: e2e TestDockerRun/9}
- {<<: *agent-ip, test: e2e TestDockerRun/10}
- {<<: *agent-ip, test: e2e TestDockerRun/13}
- {<<: *agent-ip, test: e2e TestDockerRun/14}
- {<<: *agent-ip, test: e2e TestDockerRun/15}
- {<<: *agent-ip, test: e2e TestDockerRun/16}
- {<<: *agent-ip, test: e2e TestDockerRun/18}
- {<<: *agent-ip, test: e2e TestDockerRun/19}
- {<<: *agent-ip, test: e2e TestDockerRun/20}

- &layer-in-cache
  test: e2e TestContainers_OfMesos/SecretsInTheImage
  at: containers_secrets_test.go:51
  error: should have 1 item(s), but has 0
  cause: wrong result
  reason: It looks for a run's files in the cache, where a cleaner deleted them and a full disk failed the run.
- {<<: *layer-in-cache, test: e2e TestContainers_OfDocker/SecretsInTheImage}

- &unusable-cache
  test: e2e TestContainers_OfMesos/SecretsWithoutACache
  at: containers_secrets_test.go:74
  error: Should not be
  cause: wrong result
  reason: It expects a new container if the cache cannot hold these files, which are no longer kept there.
- {<<: *unusable-cache, test: e2e TestContainers_OfDocker/SecretsWithoutACache}

- &adopted-instance
  test: e2e TestState_RestoreFromADirectory
  at: state_test.go:89
  error: /changed/
  intermittent: true
  cause: wrong result
  reason: A restore killed all newer instances first, which took their service down. They now serve until replaced.
- {<<: *adopted-instance, test: e2e TestState_RestoreFromZooKeeper}

- test: e2e TestMirror
  at: mirror_test.go:124
  error: to the mirror
  cause: text for people
  reason: The test delays a copy until the second lookup. deploy now plans first, so there is no delay to report.

- test: e2e TestDeploy_WaitsIfOnlyInstancesDiffer
  at: deploy_scale_test.go:30
  error: 1 of 3 instances keep failing
  cause: text for people
  reason: The error says "keep failing" instead of "is crash-looping".

- test: e2e TestDeploy_FromABuild
  at: deploy_build_test.go:69
  error: repeats an earlier request
  cause: wrong result
  reason: A retried build reported that its version was deployed, although a later build had replaced it.

- test: e2e TestUI_ShowsWhatNeedsAttention
  at: browser_attention_test.go:34
  error: '"1 run of b1 failed: test=login" is not in'
  cause: text for people
  reason: The page leads with the root cause, as in "The command exited with status 1. 1 run of b1 failed."
