// Command conformance drives a Mesos master and its agent over the v1
// scheduler, executor, operator and files HTTP APIs through a set of
// scenarios, prints what a client can observe as a normalised transcript, and
// compares each transcript with a golden one.
//
// The golden transcripts were recorded from Apache Mesos, so any difference is a bug in the implementation under test.
// See README.md.
//
// It is also, with -executor, the executor that its scenarios launch: the
// executor side of a session is recorded in the sandbox and becomes part of
// the transcript.
package main

import (
	"flag"
	"fmt"
	"net/url"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"time"
)

type scenario struct {
	name string
	run  func(*T)
}

// scenarios run in this order.
var scenarios = []scenario{
	{"subscribe", subscribeScenario},
	{"subscribe-protobuf", subscribeProtobufScenario},
	{"call-errors", callErrorsScenario},
	{"command-task", commandTaskScenario},
	{"update-retry", updateRetryScenario},
	{"custom-executor", customExecutorScenario},
	{"kill", killScenario},
	{"offers", offersScenario},
	{"invalid-accept", invalidAcceptScenario},
	{"reconcile", reconcileScenario},
	{"failover", failoverScenario},
	{"executor-exit", executorExitScenario},
	{"operator", operatorScenario},
	{"operator-events", operatorEventsScenario},
	{"maintenance", maintenanceScenario},
	{"drain", drainScenario},
	{"files", filesScenario},
	{"redirect", redirectScenario},
	{"roles", rolesScenario},
	{"fetcher", fetcherScenario},
	{"agent-restart", agentRestartScenario},
	{"agent-loss", agentLossScenario},
	{"agent-gone", agentGoneScenario},
	{"fetch-timeout", fetchTimeoutScenario},
	{"executor-reuse", executorReuseScenario},
	{"no-image", noImageScenario},
	{"image-pull", imagePullScenario},
	{"volume", volumeScenario},
	{"nested", nestedScenario},
	{"image-executor", imageExecutorScenario},
	{"session", sessionScenario},
	{"image-terminal", imageTerminalScenario},
	{"memory", memoryScenario},
	{"shutdown", shutdownScenario},
	{"agent-reboot", agentRebootScenario},
	{"drain-gone", drainGoneScenario},
	{"master-restart", masterRestartScenario},
	{"docker-executor", dockerExecutorScenario},
	{"docker-launch", dockerLaunchScenario},
	{"docker-timeout", dockerTimeoutScenario},
	{"docker-restart", dockerRestartScenario},
	{"docker-hang", dockerHangScenario},
	{"reserve", reserveScenario},
	{"persistent-volume", persistentVolumeScenario},
	{"persistent-mount", persistentMountScenario},
	{"persistent-recovery", persistentRecoveryScenario},
	{"docker-persistent", dockerPersistentScenario},
	{"static-reservation", staticReservationScenario},
	{"reserved-agent", reservedAgentScenario},
	{"several-roles", severalRolesScenario},
	{"role-change", roleChangeScenario},
	{"role-shares", roleSharesScenario},
	{"forbidden-role", forbiddenRoleScenario},
	{"unlisted-role", unlistedRoleScenario},
	{"neighbor", neighborScenario},
}

func main() {
	if len(os.Args) > 0 && filepath.Base(os.Args[0]) == "sh" {
		os.Exit(shellMain(os.Args[1:]))
	}
	master := flag.String("master", "", "URL of the leading master; nothing else may use the cluster")
	master2 := flag.String("master2", "", "URL of a master that does not lead")
	agent := flag.String("agent", "", "URL of the agent (default: the one the master knows)")
	agentStop := flag.String("agent-stop", "",
		"shell command that kills the agent with SIGKILL and leaves its executors running")
	agentStart := flag.String("agent-start", "",
		"shell command that starts the agent again with its work directory, unless it runs")
	agentNew := flag.String("agent-new", "", "shell command that starts an agent without the state of the last one")
	imageMaster := flag.String("image-master", "",
		"URL of the master of another cluster, whose agent can run container images")
	agentReboot := flag.String("agent-reboot", "",
		"shell command that kills the agent and all it started, and starts it as after a restart of its machine")
	agentPause := flag.String("agent-pause", "", "shell command that sends SIGSTOP to the agent")
	agentWipe := flag.String("agent-wipe", "", "shell command that starts the agent with an empty work directory")
	masterRestart := flag.String("master-restart", "",
		"shell command that kills the master with SIGKILL and starts it again with its work directory")
	dockerRestart := flag.String("docker-restart", "", "shell command that restarts the agent's Docker engine")
	dockerPause := flag.String("docker-pause", "", "shell command that sends SIGSTOP to the Docker engine")
	dockerResume := flag.String("docker-resume", "", "shell command that sends SIGCONT to the Docker engine")
	run := flag.String("run", "", "run only scenarios whose name matches this regular expression")
	update := flag.Bool("update", false, "write the transcripts as goldens instead of comparing")
	golden := flag.String("golden", "golden", "directory of the golden transcripts")
	allowApache := flag.Bool("allow-apache", false,
		"accept the known differences of Apache Mesos 1.11.0 and clusterd 0.9.0")
	verbose := flag.Bool("v", false, "print transcripts as they grow")
	executor := flag.String("executor", os.Getenv(executorModeEnv), "be the executor of a scenario, in this mode")
	flag.Parse()
	if *executor != "" {
		os.Exit(executorMain(*executor))
	}

	if *master == "" {
		fmt.Fprintln(os.Stderr, "conformance: -master is missing; see README.md")
		os.Exit(2)
	}

	env := &Env{Master: *master, Master2: *master2, Agent: *agent,
		AgentStop: *agentStop, AgentStart: *agentStart, AgentNew: *agentNew,
		AgentPause: *agentPause, AgentWipe: *agentWipe,
		DockerRestart: *dockerRestart, DockerPause: *dockerPause, DockerResume: *dockerResume,
		AgentReboot: *agentReboot, MasterRestart: *masterRestart, ImageMaster: *imageMaster, Verbose: *verbose}
	failed, err := runScenarios(env, *run, *golden, *update, *allowApache)
	if err != nil {
		fmt.Fprintln(os.Stderr, "conformance:", err)
		os.Exit(1)
	}
	if failed > 0 {
		os.Exit(1)
	}
}

// runScenarios returns the number of failed scenarios, or an error if it cannot run them.
func runScenarios(env *Env, pattern, golden string, update, allowApache bool) (failed int, err error) {
	re, err := regexp.Compile(pattern)
	if err != nil {
		return 0, err
	}
	env.Program, err = os.Executable()
	if err != nil {
		return 0, err
	}
	u, err := user.Current()
	if err != nil {
		return 0, err
	}
	env.User = u.Username

	passed := 0
	for _, s := range scenarios {
		if !re.MatchString(s.name) {
			continue
		}
		start := time.Now()
		t := &T{Env: env, Name: s.name, norm: newNormalizer()}
		t.norm.Literal("'"+env.Program+"'", "'<program>'")
		t.norm.Literal("'"+env.User+"'", "'<user>'")
		t.run(func(t *T) {
			t.findAgent()
			s.run(t)
		})
		verdict, diff := "ok", ""
		switch {
		case t.skipped != "":
			fmt.Printf("SKIP %s: %s\n", s.name, t.skipped)
			continue
		case update:
			verdict, err = "recorded", updateGolden(golden, s.name, t.out.String())
		default:
			diff, err = compareGolden(golden, s.name, t.out.String(), allowApache)
		}
		if err != nil {
			return failed, err
		}
		if diff != "" {
			verdict = "FAIL"
			failed++
		} else {
			passed++
		}
		fmt.Printf("%s %s (%.1fs)\n%s", verdict, s.name, time.Since(start).Seconds(), diff)
	}
	fmt.Printf("%d passed, %d failed\n", passed, failed)
	return failed, nil
}

// findAgent waits until the master has an active agent and takes its address,
// unless it was given.
func (t *T) findAgent() {
	t.Eventually("the master has an active agent", 30*time.Second, func() bool {
		for _, a := range list(t.Operator(t.Master, J{"type": "GET_AGENTS"}), "get_agents", "agents") {
			if active, _ := a.(J)["active"].(bool); !active {
				continue
			}
			if t.Agent == "" {
				info := sub(a, "agent_info")
				t.Agent = (&url.URL{Scheme: "http",
					Host: fmt.Sprintf("%s:%v", info["hostname"], info["port"])}).String()
			}
			return true
		}
		return false
	})
}
