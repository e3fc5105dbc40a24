package runbooks

import (
	"encoding/json"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// loss is the most that a procedure may cost.
type loss int

const (
	losesNothing     loss = iota
	losesConnections      // which interrupts `volume exec`
	losesService          // whose instance is replaced
	losesTasks
)

type procedure struct {
	name  string
	apply func(*workload)
	loss  loss
	tier  testtier.Tier
}

var procedures = []procedure{
	{"step-down", stepDown, losesNothing, testtier.Integration},
	{"cut-standby-from-zookeeper", cutStandbysFromZooKeeper, losesNothing, testtier.Integration},
	{"replace-ca", replaceCA, losesNothing, testtier.Integration},
	{"restore", backUpAndRestore, losesConnections, testtier.Integration},
	{"zookeeper-loses-data", loseZooKeeperData, losesConnections, testtier.Integration},
	{"older-journal-replaced", restoreNewerState, losesConnections, testtier.Integration},
	{"older-journal-accepted", acceptOlderJournal, losesConnections, testtier.Integration},

	{"cut-leader-from-zookeeper", func(w *workload) { cutFromZooKeeper(w, w.leader()) }, losesNothing, testtier.All},
	{"cut-leader-from-mesos", cutLeaderFromMesos, losesNothing, testtier.All},
	{"cut-api-of-standby", func(w *workload) { cutAPI(w, w.standbys()[0]) }, losesConnections, testtier.All},
	{"cut-api-of-leader", func(w *workload) { cutAPI(w, w.leader()) }, losesConnections, testtier.All},
	{"rolling-restart", restartOneByOne, losesConnections, testtier.All},
	{"replace-machine", replaceMachine, losesConnections, testtier.All},
	{"no-leader", killAndStartAll, losesConnections, testtier.All},
	{"zookeeper-unavailable", loseQuorum, losesNothing, testtier.All},
	{"zookeeper-restarts", restartZooKeeper, losesNothing, testtier.All},
	{"zookeeper-server-loses-disk", loseDiskOfOneServer, losesNothing, testtier.All},
	{"journal-path-deleted", deleteJournalPath, losesConnections, testtier.All},
	{"change-journal-password", changeJournalPassword, losesConnections, testtier.All},
	{"probe", probeAgents, losesNothing, testtier.All},
	{"quarantine-released", releaseQuarantines, losesConnections, testtier.All},
	{"quarantined-job-removed", removeQuarantinedJob, losesService, testtier.All},
	{"skip-health", skipHealth, losesNothing, testtier.All},
	{"rotate-secrets-key", rotateSecretsKey, losesNothing, testtier.All},
	{"mistaken-deploy", stopMistakenDeploy, losesNothing, testtier.All},
	{"mistaken-deploy-finished", rollBackFinishedDeploy, losesService, testtier.All},
	{"hold-work", holdWork, losesNothing, testtier.All},
	{"admin-token-lost", replaceAdminToken, losesConnections, testtier.All},
	{"framework-removed", replaceFramework, losesTasks, testtier.All},
	{"agent-gone", markAgentGone, losesTasks, testtier.All},
}

func TestRunbooks(t *testing.T) {
	testtier.Require(t, testtier.Integration)
	startWorkload(t, setup{perigee: e2e.Built.Perigee}).undergo(procedures)
}

// undergo applies one procedure after the other, and checks the workload after each.
func (w *workload) undergo(procedures []procedure) {
	for _, p := range procedures {
		passed := w.root.Run(p.name, func(t *testing.T) {
			testtier.Require(t, p.tier)
			w.T = t
			w.begin()
			p.apply(w)
			w.check(p.loss)
		})
		require.True(w.root, passed, "the other procedures need a working cluster")
	}
}

func stepDown(w *workload) {
	before := w.leader()
	w.follow("perigee scheduler step-down")
	w.await("perigee scheduler list | grep -w leader | grep -vF " + before.url())
}

// cutStandbysFromZooKeeper cuts one after the other, since the watcher may be connected to either.
func cutStandbysFromZooKeeper(w *workload) {
	for _, s := range w.standbys() {
		cutFromZooKeeper(w, s)
	}
}

func cutFromZooKeeper(w *workload, s *scheduler) {
	for _, link := range s.zookeeper {
		link.Cut(true)
	}
	w.checkRouting()
	for _, link := range s.zookeeper {
		link.Restore()
	}
	w.await(isReady(s.url()))
}

func cutLeaderFromMesos(w *workload) {
	leader := w.leader()
	link := leader.master
	link.Cut(true)
	defer link.Restore()
	w.await("! " + isReady(leader.url()))
}

func cutAPI(w *workload, s *scheduler) {
	s.api.Cut(true)
	defer s.api.Restore()
	w.checkRouting()
}

func replaceCA(w *workload) {
	w.must("cat " + w.nextCA.File + " >>ca.pem")
	w.nextCA.Issue(w.path("cert.pem"), w.path("key.pem"))
	for _, s := range w.schedulers {
		w.await("curl -sSf --cacert " + w.nextCA.File + " " + s.url() + "/readyz")
	}
	w.must("cp " + w.nextCA.File + " ca.pem")
}

func backUpAndRestore(w *workload) {
	w.must("rm -f perigee.backup*")
	w.follow("perigee state backup perigee.backup")
	w.follow("perigee state inspect perigee.backup --verify")
	w.stopAll()
	restore(w, "perigee.backup")
}

func restore(w *workload, backup string) {
	w.must("install -m 600 " + backup + " lib/perigee.backup")
	const command = "runuser -u perigee -- perigee state restore /var/lib/perigee/perigee.backup --replace"
	w.follow(command + " --plan")
	w.follow(command, "--yes")
	w.startAll()
}

func restartOneByOne(w *workload) {
	for _, s := range append(w.standbys(), w.leader()) {
		w.stop(s.Process)
		w.start(s)
	}
}

func replaceMachine(w *workload) {
	old := w.leader()
	w.schedulers = w.standbys()
	w.start(w.addScheduler())
	w.stop(old.Process)
	w.restartHAProxy()
}

func killAndStartAll(w *workload) {
	for _, s := range w.schedulers {
		require.NoError(w, s.End(w.Context(), syscall.SIGKILL))
	}
	w.startAll()
}

func stopMistakenDeploy(w *workload) {
	w.must("sed 's/test ! -e/test -e/' web.yaml | perigee deploy - --detach")
	w.follow("perigee hold create deploys --reason 'base image 7f3 is broken'")
	w.follow("perigee job list --state deploying | awk 'NR > 1 {print $1}' | " +
		"xargs -r -n 1 perigee rollback --yes --detach")
	w.await("perigee status shop/test/web | grep 'rolled back'")
	w.follow("perigee hold remove deploys")
}

func rollBackFinishedDeploy(w *workload) {
	w.must("sed 's/sleep 10000/sleep 7777/' web.yaml | perigee deploy - -m 'base image 7f3'")
	w.follow("perigee hold create deploys --reason 'base image 7f3 is broken'")
	const find = "perigee history deploy list -n 1000 --since 2h --state succeeded --text 7f3"
	w.await(w.documented(find) + " | grep shop/test/web")
	w.follow(find + " | awk 'NR > 1 {print $1}' | sort -u | xargs -r -n 1 perigee rollback --yes --detach")
	w.await("! " + w.documented("perigee job list --state deploying") + " | grep shop/test/web")
	w.follow("perigee hold remove deploys")
	w.must("perigee plan web.yaml") // fails if the job differs from the file
}

// skipHealth keeps routing to a service whose checks fail.
func skipHealth(w *workload) {
	w.must("touch unready")
	w.await("! " + hasEndpoint)
	w.must(w.about("shop/test/web", "perigee skip-health JOB --for 30m"))
	w.await(hasEndpoint)
	w.must("rm unready; perigee skip-health shop/test/web --off")
}

// probeAgents finds what the manual's example does, since these agents do not limit memory.
func probeAgents(w *workload) {
	report := w.must("! " + w.documented("runuser -u perigee -- perigee doctor --probe"))
	require.Contains(w, report, "the memory limit fails: a task with 64MiB used 192MiB")
	for _, probe := range []string{"a task", "a sidecar", "a volume", "exec"} {
		require.Contains(w, report, "without an image: "+probe+" works")
	}
	require.NotContains(w, w.must("perigee job list; perigee volume list"), "perigee/", "the probes are removed")
}

func holdWork(w *workload) {
	w.must("for kind in deploys crons bounces; do perigee hold create $kind --reason drill; done")
	w.must("! perigee bounce shop/test/web")
	w.must("for kind in deploys crons bounces; do perigee hold remove $kind; done")
}

func replaceAdminToken(w *workload) {
	w.stopAll()
	open := w.background("open", w.documented("runuser -u perigee -- perigee scheduler --access-mode open "+
		"--api-listen 127.0.0.1:7300 --api-tls-cert= --api-tls-key="))
	w.token = ""
	w.token = w.await(w.documented("perigee --api http://127.0.0.1:7300 token create '*' admin -m ann"))
	w.stop(open)
	w.startAll()
}

// manyTasks is a service that is large enough for a throttle of replacements. Dead tasks must not wait for one.
const manyTasks = `{job: shop/test/many, kind: service, instances: 24, command: exec sleep 10000, ready: {after: 0s},
resources: {cpus: 0.01, memory: 16MiB}}`

func replaceFramework(w *workload) {
	w.must("echo '" + manyTasks + "' | perigee deploy -")
	require.Equal(w, "24", w.must("perigee task list shop/test/many | awk 'NR > 1 {print $2}' | tee many.old | wc -l"))
	require.NoError(w, w.mesos.TearDown("runbooks"))
	w.stopAll()
	command := w.documented("runuser -u perigee -- perigee scheduler --new-framework")
	first := w.background("new-framework", command+" --yes")
	w.await("grep 'subscribed to mesos' " + first.Log)
	w.stop(first)
	w.startAll()
	w.await("perigee task list shop/test/many >many.new && ! grep -Ff many.old many.new")
	w.await("perigee status shop/test/many | grep '24/24 ready'")
	require.NotContains(w, w.follow("perigee hold list"), "replacements")
	w.must("perigee job remove shop/test/many --yes")
}

func rotateSecretsKey(w *workload) {
	w.must("perigee secret key secrets.key --add")
	w.await("perigee secret reseal")
}

// markAgentGone gives up the agent that does not have the database.
func markAgentGone(w *workload) {
	const agentIDs = ` -o json | grep -oE '[0-9a-f-]{36}-S[0-9]+' | sort -u`
	kept := w.must("perigee volume list" + agentIDs)
	gone := w.must("perigee agent list" + agentIDs + " | grep -vx " + kept)
	require.NoError(w, w.mesos.Operate(json.RawMessage(
		`{"type":"MARK_AGENT_GONE","mark_agent_gone":{"agent_id":{"value":"`+gone+`"}}}`), nil))
}
