package rollout

import "github.com/perigee-sched/perigee/scheduler/record"

// Blocker is what keeps an instance from serving on a version, or a whole change from going on.
type Blocker = record.Blocker

// The blockers.
const (
	None = record.Blocker_BLOCKER_UNSPECIFIED

	Crash   = record.Blocker_BLOCKER_CRASH   // its last task has failed, or may have taken its machine down
	Startup = record.Blocker_BLOCKER_STARTUP // its task is launched, and does not pass its checks

	AgentAway  = record.Blocker_BLOCKER_AGENT_AWAY // its task or its volume is on an agent that is not connected
	Outage     = record.Blocker_BLOCKER_OUTAGE     // a mass outage has taken the agents that it needs
	Eviction   = record.Blocker_BLOCKER_EVICTION   // its volume is on a drained machine
	Grace      = record.Blocker_BLOCKER_GRACE      // an old task takes the time to stop that its spec allows
	Dependency = record.Blocker_BLOCKER_DEPENDENCY // another system is down
	Unlisted   = record.Blocker_BLOCKER_UNLISTED   // the ServerSet has yet to return to a blue-green old set

	Turn        = record.Blocker_BLOCKER_TURN          // it has no task yet, because its old task is still there
	Capacity    = record.Blocker_BLOCKER_CAPACITY      // its task is pending
	OwnAgent    = record.Blocker_BLOCKER_OWN_AGENT     // the agent of a per-agent instance is full or away
	ServerSet   = record.Blocker_BLOCKER_SERVER_SET    // its ServerSet has yet to be written
	Balancer    = record.Blocker_BLOCKER_BALANCER      // its load balancer has yet to confirm
	Budget      = record.Blocker_BLOCKER_BUDGET        // the disruption budget allows no further stop
	NoAgents    = record.Blocker_BLOCKER_NO_AGENTS     // a per-agent service has none left
	NoAgentList = record.Blocker_BLOCKER_NO_AGENT_LIST // the master has yet to say which it has
	Unconfirmed = record.Blocker_BLOCKER_UNCONFIRMED   // a ready task is not confirmed, or a surplus task may serve
	Unjudged    = record.Blocker_BLOCKER_UNJUDGED      // the same, but Mesos may yet find that its agent is lost

	Damage   = record.Blocker_BLOCKER_DAMAGE   // it is down for a reason that the change can do nothing about
	Optional = record.Blocker_BLOCKER_OPTIONAL // only autoscaling wants it, and the cluster has no room

	Pause     = record.Blocker_BLOCKER_PAUSE     // of the deploy or its job, or a missing pulse
	Promotion = record.Blocker_BLOCKER_PROMOTION // of a manual step
	Hook      = record.Blocker_BLOCKER_HOOK      // the update.before of a deploy that somebody has submitted
)

// Blame says whose fault a blocker is, and so what it does to the stopwatch.
type Blame uint8

// The kinds of blame.
const (
	Nobody       Blame = iota // the change does not wait for the instance
	Version                   // the stopwatch runs
	PassingFault              // of the cluster: the stopwatch stops, unless the version is to blame too
	Cluster                   // for what may never end: the stopwatch runs, unless a passing fault may be the cause
	Person                    // the stopwatch stops
)

// BlameOf returns whom a blocker blames.
func BlameOf(b Blocker) Blame {
	switch b {
	case Crash, Startup:
		return Version
	case AgentAway, Outage, Eviction, Grace, Dependency, Unlisted:
		return PassingFault
	case Turn, Capacity, OwnAgent, ServerSet, Balancer, Budget, NoAgents, NoAgentList, Unconfirmed, Unjudged:
		return Cluster
	case Pause, Promotion, Hook:
		return Person
	case Damage, Optional, None:
	}
	return Nobody
}

var untilFaultEnds = map[Blocker]string{
	AgentAway:  "the lost agent is back, or its instance is replaced",
	Outage:     "the lost agents are back, or the outage has ended",
	Eviction:   "the drained machine is active again",
	Dependency: "the other system is back",
	Unlisted:   "the ServerSet is written",
}

// DescribeStop says until when a fault stops the stopwatch. It returns "" for a routine stop, and for none.
func DescribeStop(b Blocker) string {
	if until := untilFaultEnds[b]; until != "" {
		return "update.deadline does not run until " + until
	}
	return ""
}
