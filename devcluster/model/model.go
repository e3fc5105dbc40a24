package model

import (
	"fmt"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	agentapi "github.com/mesos/mesos-go/api/v1/lib/agent"
	operator "github.com/mesos/mesos-go/api/v1/lib/master"
)

// Version is the simulated release of Mesos.
const Version = "1.11.0"

// Options are the master's flags. Zero durations and counts mean Mesos's defaults.
type Options struct {
	// UUID returns random UUIDs (version 4). It is the model's only source of randomness.
	UUID func() [16]byte

	Hostname string // of the master
	IP       string
	Port     int

	AllocationInterval     time.Duration // 1 s
	AgentPingTimeout       time.Duration // 15 s
	MaxAgentPingTimeouts   int           // 5
	AgentReregisterTimeout time.Duration // 10 min
	HeartbeatInterval      time.Duration // 15 s, of streams

	// NoReserveRoles are the roles for which the ACL reserve_resources lets nobody reserve.
	NoReserveRoles []string
	// Roles, unless empty, are the only roles besides "*" that frameworks may have, like the flag --roles.
	Roles []string
}

// AgentSpec describes an agent's machine and flags. Zero durations mean Mesos's defaults.
type AgentSpec struct {
	Name       string // the driver's name for the agent; never shown to clients
	Hostname   string
	IP         string
	Port       int
	Resources  []mesos.Resource
	Attributes []mesos.Attribute

	// Durable agents store their state, so that they can be restarted. Leave it unset for agents that
	// are never restarted, to save the writes.
	Durable bool

	ExecutorRegistrationTimeout   time.Duration // 1 min
	ExecutorReregistrationTimeout time.Duration // 2 s
	ExecutorShutdownGracePeriod   time.Duration // 5 s

	// ContainerUpdateTime is how long an agent takes to change a container's limits, before its executor gets
	// another task: 1 ms.
	ContainerUpdateTime time.Duration
}

// Response is the response to a call. If Code is 200 and Stream is set, the stream is open. Otherwise, the
// body is Text or one of the responses, if any.
type Response struct {
	Code       int
	Text       string
	Stream     StreamID
	StreamUUID string // value of Mesos-Stream-Id, for schedulers only
	Master     *operator.Response
	Agent      *agentapi.Response
}

func accepted() Response                    { return Response{Code: 202} }
func okResponse() Response                  { return Response{Code: 200} }
func reject(code int, text string) Response { return Response{Code: code, Text: text} }
func badRequest(format string, args ...any) Response {
	return reject(400, fmt.Sprintf(format, args...))
}

// Model is a cluster. Its methods must not be called concurrently.
type Model struct {
	opts       Options
	now        time.Time
	effects    []Effect
	inbox      []func() // messages between master and agents, in order
	timers     timers
	lastStream StreamID         // last stream id
	master     *master          // nil while no master runs
	elected    mesos.MasterInfo // see Elect
	hosts      *ordered[string, *host]
	forbidden  map[string]bool // see ForbidRole

	taskTemplates     templates[mesos.Task]
	executorTemplates templates[mesos.ExecutorInfo]
	lastHistory       *statusHistory // see addStatus
	scratch           []byte         // see encodeScratch
}

// host is an agent's machine. It outlives the agent's process.
type host struct {
	spec   AgentSpec
	agent  *agent // nil while the process is down
	lastID string // under which it has last registered

	neighborTasks ordered[string, bag] // by ID; see StartNeighborTask
}

// New returns a cluster without running processes.
func New(opts Options) *Model {
	defaultTo(&opts.AllocationInterval, time.Second)
	defaultTo(&opts.AgentPingTimeout, 15*time.Second)
	defaultTo(&opts.AgentReregisterTimeout, 10*time.Minute)
	defaultTo(&opts.HeartbeatInterval, 15*time.Second)
	if opts.MaxAgentPingTimeouts == 0 {
		opts.MaxAgentPingTimeouts = 5
	}
	return &Model{opts: opts, hosts: newOrdered[string, *host](), forbidden: map[string]bool{}}
}

func defaultTo(d *time.Duration, value time.Duration) {
	if *d == 0 {
		*d = value
	}
}

// AddAgent adds a machine without starting its agent. A second call with the same name replaces the
// agent's flags at its next start.
func (m *Model) AddAgent(spec AgentSpec) {
	defaultTo(&spec.ExecutorRegistrationTimeout, time.Minute)
	defaultTo(&spec.ExecutorReregistrationTimeout, 2*time.Second)
	defaultTo(&spec.ExecutorShutdownGracePeriod, 5*time.Second)
	defaultTo(&spec.ContainerUpdateTime, time.Millisecond)
	if h := m.hosts.get(spec.Name); h != nil {
		h.spec = spec
		return
	}
	m.hosts.set(spec.Name, &host{spec: spec})
}

// Effects returns the effects since the last call.
func (m *Model) Effects() []Effect {
	e := m.effects
	m.effects = nil
	return e
}

// Wake returns the latest time for the next call of Tick, or the zero time if nothing is scheduled.
func (m *Model) Wake() time.Time {
	var at time.Time
	if len(m.timers.heap) > 0 {
		at = m.timers.heap[0].at
	}
	if m.master != nil {
		if batch := m.master.alloc.nextRun; !batch.IsZero() && (at.IsZero() || batch.Before(at)) {
			at = batch
		}
	}
	return at
}

// Tick runs everything that is due at now.
func (m *Model) Tick(now time.Time) { m.step(now, func() {}) }

// step processes one input: first timers that are due, then the input, then all resulting messages
// between master and agents, then offers.
func (m *Model) step(now time.Time, input func()) {
	if now.After(m.now) {
		m.now = now
	}
	m.fireDue()
	input()
	m.deliver()
	if m.master != nil {
		m.master.allocateIfDue()
		m.deliver()
	}
}

// post queues a message between master and agent. It is delivered when the sender is done, because both
// may be in the middle of a change.
func (m *Model) post(message func()) { m.inbox = append(m.inbox, message) }

func (m *Model) deliver() {
	for i := 0; i < len(m.inbox); i++ {
		message := m.inbox[i]
		m.inbox[i] = nil
		message()
	}
	m.inbox = m.inbox[:0]
}

func (m *Model) emit(e Effect) { m.effects = append(m.effects, e) }

func (m *Model) newStream() StreamID {
	m.lastStream++
	return m.lastStream
}

func (m *Model) uuid() string { return formatUUID(m.opts.UUID()) }

const hexDigits = "0123456789abcdef"

func formatUUID(b [16]byte) string {
	var out [36]byte
	pos := 0
	for i, x := range b {
		if i == 4 || i == 6 || i == 8 || i == 10 {
			out[pos] = '-'
			pos++
		}
		out[pos], out[pos+1] = hexDigits[x>>4], hexDigits[x&15]
		pos += 2
	}
	return string(out[:])
}

// seconds converts a time to a Mesos status timestamp.
func seconds(t time.Time) float64 { return float64(t.UnixMicro()) / 1e6 }

func timeInfo(t time.Time) *mesos.TimeInfo { return &mesos.TimeInfo{Nanoseconds: t.UnixNano()} }
