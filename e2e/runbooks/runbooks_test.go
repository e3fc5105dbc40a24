package runbooks

import (
	"encoding/json"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// loss is the most that a procedure may cost.
type loss int

const (
	losesNothing     loss = iota
	losesConnections      // which interrupts `volume exec`
	losesTasks
)

var procedures = []struct {
	name  string
	apply func(*workload)
	loss  loss
	tier  testtier.Tier
}{
	{"step-down", stepDown, losesNothing, testtier.Integration},
	{"cut-standby-from-zookeeper", cutStandbysFromZooKeeper, losesNothing, testtier.Integration},
	{"replace-ca", replaceCA, losesNothing, testtier.Integration},
	{"restore", backUpAndRestore, losesConnections, testtier.Integration},
	{"zookeeper-loses-data", loseZooKeeperData, losesConnections, testtier.Integration},

	{"cut-leader-from-zookeeper", func(w *workload) { cutFromZooKeeper(w, w.leader()) }, losesNothing, testtier.All},
	{"cut-leader-from-mesos", cutLeaderFromMesos, losesNothing, testtier.All},
	{"cut-api-of-standby", func(w *workload) { cutAPI(w, w.standbys()[0]) }, losesConnections, testtier.All},
	{"cut-api-of-leader", func(w *workload) { cutAPI(w, w.leader()) }, losesConnections, testtier.All},
	{"rolling-restart", restartOneByOne, losesConnections, testtier.All},
	{"replace-machine", replaceMachine, losesConnections, testtier.All},
	{"no-leader", killAndStartAll, losesConnections, testtier.All},
	{"zookeeper-unavailable", loseQuorum, losesNothing, testtier.All},
	{"zookeeper-restarts", restartZooKeeper, losesNothing, testtier.All},
	{"rotate-secrets-key", rotateSecretsKey, losesNothing, testtier.All},
	{"mistaken-deploy", stopMistakenDeploy, losesNothing, testtier.All},
	{"hold-work", holdWork, losesNothing, testtier.All},
	{"admin-token-lost", replaceAdminToken, losesConnections, testtier.All},
	{"framework-removed", replaceFramework, losesTasks, testtier.All},
	{"agent-gone", markAgentGone, losesTasks, testtier.All},
}

func TestRunbooks(t *testing.T) {
	testtier.Require(t, testtier.Integration)
	w := startWorkload(t)
	for _, p := range procedures {
		passed := t.Run(p.name, func(t *testing.T) {
			testtier.Require(t, p.tier)
			w.T = t
			w.begin()
			p.apply(w)
			w.check(p.loss)
		})
		require.True(t, passed, "the other procedures need a working cluster")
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
	restore(w)
}

func restore(w *workload) {
	const command = "runuser -u perigee -- perigee state restore /var/lib/perigee/perigee.backup --replace"
	w.follow(command + " --plan")
	w.follow(command, "--yes")
	w.startAll()
}

// loseZooKeeperData loses it while one standby lacks the last write.
func loseZooKeeperData(w *workload) {
	leader, stale := w.leader(), w.standbys()[0]
	for _, link := range stale.zookeeper {
		link.Cut(true)
	}
	w.must("sed s,/train,/last, train.yaml | perigee deploy - --api " + leader.url())
	for _, server := range w.ensemble {
		server.Kill()
	}
	awaitNoLeader(w)
	list := w.documented("perigee scheduler list") + " --api " + stale.url()
	newest := w.must(list + ` | grep ^https | sort -k 4n | awk 'END {print $1}'`)
	w.follow("perigee state backup now.backup", "--api", newest)
	w.must("mv now.backup perigee.backup")
	w.stopAll()
	w.startEnsemble()
	restore(w)
	w.await("perigee status shop/test/last")
}

func awaitNoLeader(w *workload) {
	for _, s := range w.schedulers {
		w.await("! " + isReady(s.url()))
	}
}

func loseQuorum(w *workload) {
	for _, server := range w.ensemble[1:] {
		server.Kill()
	}
	awaitNoLeader(w)
	w.await("perigee endpoint list shop/test/web --template haproxy-servers | grep '^ *server '")
	for _, server := range w.ensemble[1:] {
		require.NoError(w, server.Restart())
	}
	zktest.AwaitQuorum(w.T, w.ensemble...)
}

// restartOneByOne is the procedure of an upgrade. Package fault also changes the version.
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

func replaceFramework(w *workload) {
	require.NoError(w, w.mesos.TearDown("runbooks"))
	w.stopAll()
	command := w.documented("runuser -u perigee -- perigee scheduler --new-framework")
	first := w.background("new-framework", command+" --yes")
	w.await("grep 'subscribed to mesos' " + first.Log)
	w.stop(first)
	w.startAll()
}

// restartZooKeeper restarts one server after the other, as after a full disk.
func restartZooKeeper(w *workload) {
	for _, server := range w.ensemble {
		server.Kill()
		require.NoError(w, server.Restart())
		zktest.AwaitQuorum(w.T, w.ensemble...)
	}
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
