# The end-to-end tests of release a514cb2 that must fail with this version: see "Tests of releases" in CONTRIBUTING.md.

- test: e2e/browser TestUI_ShowsWhatNeedsAttention
  at: attention_test.go:39
  error: '"1 run of b1 failed: test=login" is not in'
  cause: text for people
  reason: The page leads with the root cause, as in "The command exited with status 1. 1 run of b1 failed."

- test: e2e/services TestDeploy_FromABuild
  at: build_test.go:71
  error: this repeats an earlier request with the same idempotency key
  cause: wrong result
  reason: A build that was repeated after a later deploy exited with 0, although the job did not run the build's version.

- &interrupts
  test: e2e/containers TestDockerRun/1
  at: dockerrun_test.go:136
  error: "mount /proc/interrupts: (absent) with docker run"
  logs: ["dockerrun_test.go:131"]
  cause: wrong result
  reason: Tasks could read this file, which Docker 28 masks, unlike the Docker of the test.
- {<<: *interrupts, test: e2e/containers TestDockerRun/2}
- {<<: *interrupts, test: e2e/containers TestDockerRun/3}
- {<<: *interrupts, test: e2e/containers TestDockerRun/4}
- {<<: *interrupts, test: e2e/containers TestDockerRun/5}
- {<<: *interrupts, test: e2e/containers TestDockerRun/6}
- {<<: *interrupts, test: e2e/containers TestDockerRun/7}
- {<<: *interrupts, test: e2e/containers TestDockerRun/8}
- {<<: *interrupts, test: e2e/containers TestDockerRun/9}
- {<<: *interrupts, test: e2e/containers TestDockerRun/10}
- {<<: *interrupts, test: e2e/containers TestDockerRun/11}
- {<<: *interrupts, test: e2e/containers TestDockerRun/12}
- {<<: *interrupts, test: e2e/containers TestDockerRun/13}
- {<<: *interrupts, test: e2e/containers TestDockerRun/14}
- {<<: *interrupts, test: e2e/containers TestDockerRun/15}
- {<<: *interrupts, test: e2e/containers TestDockerRun/16}
- {<<: *interrupts, test: e2e/containers TestDockerRun/17}
- {<<: *interrupts, test: e2e/containers TestDockerRun/18}
- {<<: *interrupts, test: e2e/containers TestDockerRun/19}
- {<<: *interrupts, test: e2e/containers TestDockerRun/20}

- &agent-ip
  test: e2e/containers TestDockerRun/1
  at: dockerrun_test.go:136
  error: "env LIBPROCESS_IP: (absent) with docker run"
  logs: ["dockerrun_test.go:131"]
  cause: wrong result
  reason: Tasks in the network of the host lacked this variable, which Mesos gives to its own tasks.
- {<<: *agent-ip, test: e2e/containers TestDockerRun/2}
- {<<: *agent-ip, test: e2e/containers TestDockerRun/3}
- {<<: *agent-ip, test: e2e/containers TestDockerRun/4}
- {<<: *agent-ip, test: e2e/containers TestDockerRun/5}
- {<<: *agent-ip, test: e2e/containers TestDockerRun/6}
- {<<: *agent-ip, test: e2e/containers TestDockerRun/8}
- {<<: *agent-ip, test: e2e/containers TestDockerRun/9}
- {<<: *agent-ip, test: e2e/containers TestDockerRun/10}
- {<<: *agent-ip, test: e2e/containers TestDockerRun/13}
- {<<: *agent-ip, test: e2e/containers TestDockerRun/14}
- {<<: *agent-ip, test: e2e/containers TestDockerRun/15}
- {<<: *agent-ip, test: e2e/containers TestDockerRun/16}
- {<<: *agent-ip, test: e2e/containers TestDockerRun/18}
- {<<: *agent-ip, test: e2e/containers TestDockerRun/19}
- {<<: *agent-ip, test: e2e/containers TestDockerRun/20}

- endless: e2e/runbooks TestRunbooks/framework-removed
  cause: wrong result
  reason: It waits for a throttle of replacements, which kept services down for minutes although their tasks were known to be dead.
