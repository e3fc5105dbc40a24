package core

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// Input is an input of Step.
type Input interface{ isInput() }

// Elected starts a leadership. The journal must have been loaded.
type Elected struct {
	Scheduler string // host name and process id
	Address   string // of its API
	Version   string
	// Incarnation is a fresh random name, used if the journal is new.
	Incarnation string
	// Secret is random, used if the journal has none.
	Secret []byte
	// Trust is what tasks are launched with, until SetTrust.
	Trust api.Trust
	// Reloaded means that the leadership is not new: only its Core was replaced.
	Reloaded bool
}

// Connecting reports that the driver found a master and wants to subscribe. Core responds with a Subscribe call, after
// a write that succeeds only if this scheduler still leads.
type Connecting struct{}

// Subscribed reports that Mesos accepted the subscription.
type Subscribed struct {
	FrameworkID string
	Master      string // host:port
	// Window is how many launches, and kills, may be in flight at first. 0 disables flow control, for callers that
	// send no Responded.
	Window int
	// ListsTasks means that the caller responds to ListTasks.
	ListsTasks bool
}

// Disconnected reports that the subscription ended, which invalidates all offers.
type Disconnected struct {
	Reason string
	// RefusesRoles means that Mesos has refused the SUBSCRIBE because of one of its roles.
	RefusesRoles bool
}

// RolesUpdated is the response to UpdateRoles.
type RolesUpdated struct {
	Roles   []string // those of the call
	Refusal string   // Mesos's reason if nothing has changed, otherwise ""
}

// Offers has new offers.
type Offers struct{ Offers []placement.Offer }

// Rescinded reports that Mesos rescinded an unused offer.
type Rescinded struct{ Offer string }

// Update is a status update of a task.
type Update struct {
	Task      string
	Agent     string // "" if the update names none
	State     MesosState
	Reason    string // without REASON_
	Message   string
	UUID      []byte // nil if Mesos expects no acknowledgement
	Source    UpdateSource
	Healthy   *bool
	Report    *api.Report // from our executor, nil if there is none
	Timestamp int64       // Unix ms, by the sender's clock; 0 if absent
	// ReusedExecutor is the executor that the update names, if that was started for an earlier task.
	ReusedExecutor string
}

// UpdateSource is the component that created an update.
type UpdateSource uint8

// The sources of updates.
const (
	SourceMaster UpdateSource = iota + 1
	SourceAgent
	SourceExecutor
)

// ListingAgents reports that the driver is fetching the master's list of agents. Inputs between this and
// Agents may be newer than the list.
type ListingAgents struct{}

// Agents is the master's list of agents, as of some time after ListingAgents.
type Agents struct {
	Agents []placement.Agent
	// Recovered has the ids of agents that the master knows only from its registry, because they have not
	// returned since it failed over. The master gives them time to return, so they are not lost.
	Recovered []string
	// Overdue has the recovered agents whose reregistration timeout has passed. Mesos reports them as unreachable,
	// unless an operator has marked them as gone: then it reports nothing about their tasks until another master leads
	// (MESOS-9739).
	Overdue []string
	// Quotas are Mesos's limits for the framework's roles.
	Quotas []placement.Quota
	// OfferTimeout is the master's --offer_timeout in ms; 0 if it has none, or does not tell.
	OfferTimeout int64
}

// ImageSupport reports which agents can run container images, by ID, as soon as that is known. Later agent lists
// include it too.
type ImageSupport map[string]placement.Images

// AgentRemoved reports that the master removed an agent.
type AgentRemoved struct{ Agent string }

// ExecutorExited reports that the process of an executor has ended. It may precede the last update of its task. It is
// never sent for an executor that ended while its agent was unavailable.
type ExecutorExited struct {
	Agent, Executor string
	Clean           bool // it exited with status 0; the Docker containerizer reports no status
}

// InverseOffers are requests by Mesos to vacate agents before their maintenance. Core responds to each with a
// RespondInverse.
type InverseOffers struct{ Offers []InverseOffer }

// InverseOffer is a request to vacate one agent.
type InverseOffer struct {
	ID, Agent   string
	Maintenance placement.Window
}

// InverseRescinded reports that Mesos rescinded an inverse offer: its maintenance was changed or canceled.
type InverseRescinded struct{ Offer string }

// GateResponse is the outcome of an GateQuery.
type GateResponse struct {
	Job      string
	Deploy   uint32
	Step     uint32
	Decision api.GateDecision // wait if there was no valid response
	Reason   string           // the gate's message, or why there was no response
}

func (Elected) isInput()        {}
func (Connecting) isInput()     {}
func (Subscribed) isInput()     {}
func (Disconnected) isInput()   {}
func (RolesUpdated) isInput()   {}
func (Offers) isInput()         {}
func (Rescinded) isInput()      {}
func (Update) isInput()         {}
func (Accepted) isInput()       {}
func (Agents) isInput()         {}
func (ListingAgents) isInput()  {}
func (ImageSupport) isInput()   {}
func (AgentRemoved) isInput()   {}
func (ExecutorExited) isInput() {}
func (GateResponse) isInput()   {}

func (InverseOffers) isInput()    {}
func (InverseRescinded) isInput() {}

func (Request) isInput() {}

// MesosState is the state of a task in Mesos.
type MesosState uint8

// The states of Mesos.
const (
	MesosStaging MesosState = iota + 1
	MesosStarting
	MesosRunning
	MesosKilling
	MesosFinished
	MesosFailed
	MesosKilled
	MesosError
	MesosLost
	MesosDropped
	MesosUnreachable
	MesosGone
	MesosGoneByOperator
	MesosUnknown
)

var mesosStateNames = [...]string{"", "STAGING", "STARTING", "RUNNING", "KILLING", "FINISHED", "FAILED",
	"KILLED", "ERROR", "LOST", "DROPPED", "UNREACHABLE", "GONE", "GONE_BY_OPERATOR", "UNKNOWN"}

// String is Mesos's name without TASK_.
func (s MesosState) String() string { return mesosStateNames[s] }

// ClockBehind reports how far the wall clock is behind the time of the steps, in ms, because it was set
// back. It applies until the next ClockBehind, and is the first input of its step. Crons, tokens,
// secrets and planned maintenance follow the wall clock, everything else the time of the steps.
type ClockBehind struct{ By int64 }

// ClockJumped reports that step time jumped forward by By ms, because the wall clock was set or the machine was
// suspended. It precedes all other inputs of its step.
type ClockJumped struct{ By int64 }
