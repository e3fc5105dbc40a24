package routing

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
)

const (
	outageTeam = "shop"
	readyAfter = "ready: {after: 3s}\n"
	// crashable runs until a file appears.
	crashable = "echo up; until test -e $MESOS_SANDBOX/crash; do sleep 1; done; exit 1"

	startFirst = "retries: 0"
	stopFirst  = "stop_first: true"
	blueGreen  = "strategy: blue-green, keep: 10m"
)

// outageRow says what becomes of each disturbance while a system is down. Each has a service of one instance.
type outageRow struct {
	system string
	start  func(*testing.T, *faultSwitch) (flags []string, spec string)

	crash, badDeploy, rollback, drain expectation
	// The update sections of two of the services.
	rollbackUpdate, drainUpdate string
	rollbackWarning             string
}

var outageTable = []outageRow{
	{system: "OutputStore", start: startOutputStore, rollbackUpdate: stopFirst, drainUpdate: stopFirst,
		crash: isReplaced, badDeploy: isRolledBack, rollback: isReplaced, drain: isReplaced},
	{system: "Vault", start: startVault, rollbackUpdate: stopFirst, drainUpdate: stopFirst,
		crash: isExplained("Vault at"), badDeploy: isExplained("Vault at"), rollback: isKept("Vault at"),
		drain: isKept("Vault at")},
	{system: "LoadBalancer", start: startBalancerAPI, rollbackUpdate: blueGreen, drainUpdate: stopFirst,
		crash: isExplained("load balancer"), badDeploy: isRolledBack, rollback: isKept("load balancer"),
		drain: isKept("load balancer")},
	{system: "Registry", start: startRegistry, rollbackUpdate: stopFirst, drainUpdate: stopFirst,
		crash: isReplaced, badDeploy: isRolledBack, rollback: isReplaced, drain: isKept("its registry"),
		rollbackWarning: "cannot be checked: its registry"},
	{system: "ArtifactServer", start: startArtifactServer, rollbackUpdate: stopFirst, drainUpdate: stopFirst,
		crash: isReplaced, badDeploy: isRolledBack, rollback: isReplaced, drain: isKept("its store"),
		rollbackWarning: "cannot be checked: its store"},
	{system: "Database", start: startDatabase, rollbackUpdate: "deadline: 30s", drainUpdate: startFirst,
		crash: isExplained("readiness check"), badDeploy: isRolledBack, rollback: isNotUndone,
		drain: isExplained("readiness check")},
}

// No outage of another system gets worse through Perigee, and all services recover by themselves after it.
func TestOutages(t *testing.T) {
	var rows sync.WaitGroup // they mostly wait, so they need not take turns like parallel tests
	for _, row := range outageTable {
		rows.Go(func() {
			t.Run(row.system+"Refuses", func(t *testing.T) { row.play(t, &faultSwitch{fault: refuse}) })
		})
		rows.Go(func() {
			t.Run(row.system+"Hangs", func(t *testing.T) { row.play(t, &faultSwitch{fault: hang}) })
		})
	}
	rows.Wait()
}

func (row outageRow) play(t *testing.T, system *faultSwitch) {
	var repair context.CancelFunc
	system.repaired, repair = context.WithCancel(t.Context())
	defer repair()
	flags, spec := row.start(t, system)
	w := beginOutageWorld(t, flags, strings.Contains(spec, "image:"))
	create := func(name, role, update string) *singleton {
		s := &singleton{World: w, job: w.JobName(name), spec: strings.ReplaceAll(spec, "NAME", name) +
			fmt.Sprintf("constraints: ['role = %s']\nupdate: {%s}\n", role, update)}
		s.deploy(crashable)
		return s
	}
	crashed, broken := create("crash", "stays", startFirst), create("bad", "stays", startFirst)
	undone, drained := create("rollback", "stays", row.rollbackUpdate), create("drain", "moves", row.drainUpdate)
	for _, s := range []*singleton{crashed, broken, undone, drained} {
		s.awaitDeploy(1)
	}
	undone.deploy(crashable + " # v2")
	undone.awaitDeploy(2)

	system.isDown.Store(true)
	w.CLI("exec", crashed.job+"/0", "--", "sh", "-c", "touch $MESOS_SANDBOX/crash") // it may end with the task
	broken.deploy("echo broken; exit 1")
	w.Must("agent", "drain", drained.original.Host, "--detach", "--yes")
	w.Await(crashed.job, "the crash is known", func() bool { return crashed.current().EndedAt != nil })
	row.crash(crashed)
	row.badDeploy(broken)
	row.drain(drained)
	result := w.CLI("rollback", undone.job, "--detach", "--yes")
	require.Zero(t, result.Code, result.Stderr)
	require.Contains(t, result.Stdout+result.Stderr, row.rollbackWarning)
	row.rollback(undone)

	repair()
	isRolledBack(broken)
	for _, s := range []*singleton{crashed, undone, drained} {
		isReplaced(s)
		w.Await(s.job, "nothing waits", func() bool { return s.outage() == "" && w.GetJob(s.job).LatestDeploy.State.Over() })
	}
	require.Equal(t, crashable, w.GetJob(undone.job).Spec.Command)
}

func beginOutageWorld(t *testing.T, flags []string, hasImages bool) *e2e.World {
	var agents []mesostest.AgentOptions
	for _, role := range []string{"stays", "moves", "moves"} {
		agents = append(agents, mesostest.AgentOptions{Attributes: "role:" + role, Images: hasImages})
	}
	cluster := e2e.StartCluster(t, "outage", mesostest.Options{Agents: agents})
	s, err := cluster.StartScheduler(t.Context(), "outage", flags...)
	require.NoError(t, err)
	w := e2e.NewWorld(t, s.URL)
	w.Team = outageTeam
	return w
}

// singleton is a service of one instance.
type singleton struct {
	*e2e.World
	job, spec string
	original  api.Task // served when the outage began
}

func (s *singleton) deploy(command string) {
	text := fmt.Sprintf("job: %s\nkind: service\nresources: {cpus: 0.1, memory: 32MiB}\ncommand: %q\n", s.job, command)
	s.Must("deploy", "--detach", s.JobFile("job", text+s.spec))
}

func (s *singleton) awaitDeploy(number uint32) {
	s.AwaitDeployEnd(s.job, number, api.DeploySucceeded)
	for _, t := range s.AllTasks(s.job) {
		if t.Deploy == number && t.EndedAt == nil {
			s.original = t
		}
	}
}

// current returns the present state of the original task.
func (s *singleton) current() *api.Task {
	t, err := s.Task(s.Ctx, s.original.ID)
	require.NoError(s, err)
	return t
}

// outage returns the message about another system that needs attention, or "".
func (s *singleton) outage() string {
	for _, a := range s.GetJob(s.job).Attention {
		if a.Reason == api.AttentionDependencyFailing {
			return a.Message
		}
	}
	return ""
}

type expectation func(*singleton)

func isReplaced(s *singleton) {
	s.Await(s.job, "the old task has ended", func() bool { return s.current().EndedAt != nil })
	s.AwaitReady(s.job, 1)
}

func isRolledBack(s *singleton) {
	s.AwaitDeployEnd(s.job, 2, api.DeployRolledBack)
	require.Empty(s, s.current().Stopping)
}

func isNotUndone(s *singleton) {
	require.Contains(s, s.AwaitDeployEnd(s.job, 3, api.DeployFailed).Reason, "continues the rollback")
	require.NotEqual(s, "running", s.current().State)
}

func isExplained(system string) expectation {
	return func(s *singleton) {
		s.Await(s.job, "explain names "+system, func() bool { return strings.Contains(s.Must("explain", s.job), system) })
	}
}

// isKept expects the original task to keep running, and the job to need attention.
func isKept(system string) expectation {
	return func(s *singleton) {
		s.Await(s.job, "attention names "+system, func() bool { return strings.Contains(s.outage(), system) })
		isExplained(system)(s)
		require.Equal(s, "running", s.current().State)
		if d := s.GetJob(s.job).LatestDeploy; d.Number > 1 {
			require.False(s, d.State.Over(), "the rollback has not moved the traffic")
		}
	}
}
