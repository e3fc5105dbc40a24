package mesos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/maintenance"
	"github.com/mesos/mesos-go/api/v1/lib/master"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// cluster is a network of pipes, so that tests run on synctest's clock.
type cluster struct {
	mu      sync.Mutex
	masters map[string]*fakeMaster
}

func (c *cluster) dial(ctx context.Context, address string) (net.Conn, error) {
	c.mu.Lock()
	m := c.masters[address]
	c.mu.Unlock()
	if m == nil {
		return nil, fmt.Errorf("dial %s: connection refused", address)
	}
	near, far := net.Pipe()
	select {
	case m.conns <- far:
		return near, nil
	case <-m.done:
		return nil, fmt.Errorf("dial %s: connection refused", address)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// fakeMaster implements the scheduler API as in the goldens of Apache Mesos, as far as it matters to the
// driver.
type fakeMaster struct {
	t       *testing.T
	address string
	conns   chan net.Conn
	done    chan struct{}
	once    sync.Once
	server  *http.Server

	mu                sync.Mutex
	leader            string // redirect there, unless it is ""
	recovering        bool
	delay             time.Duration // before each response; set before the driver runs
	subscribes        []*scheduler.Call
	calls             []*scheduler.Call
	listed            int // GET_AGENTS
	streams           int
	stream            *fakeStream
	agents            []master.Response_GetAgents_Agent
	recovered         []mesos.AgentInfo // not back since the master failed over
	reregisterTimeout string            // --agent_reregister_timeout
	listingDelay      time.Duration     // between listing the agents and responding
	rejectAgents      bool              // rejects GET_AGENTS
	schedule          maintenance.Schedule
	rejectSchedule    bool   // rejects GET_MAINTENANCE_SCHEDULE
	roles             string // response to /roles

	// respond, if set, returns the response to a call, instead of 202.
	respond func(*scheduler.Call) (int, string)
	// greet, if set, returns the first bytes of a subscription. If they are nil, the master rejects the subscription.
	greet     func(*scheduler.Call) []byte
	rejection int
}

type fakeStream struct {
	id  string
	out chan []byte
	end chan struct{}
}

func (c *cluster) start(t *testing.T, address string) *fakeMaster {
	m := &fakeMaster{t: t, address: address, conns: make(chan net.Conn), done: make(chan struct{})}
	m.server = &http.Server{Handler: m}
	c.mu.Lock()
	if c.masters == nil {
		c.masters = make(map[string]*fakeMaster)
	}
	c.masters[address] = m
	c.mu.Unlock()
	served := make(chan error, 1)
	go func() { served <- m.server.Serve(m) }()
	t.Cleanup(func() {
		m.kill()
		require.ErrorIs(t, <-served, http.ErrServerClosed)
	})
	return m
}

// Accept, Close and Addr implement net.Listener.
func (m *fakeMaster) Accept() (net.Conn, error) {
	select {
	case conn := <-m.conns:
		return conn, nil
	case <-m.done:
		return nil, net.ErrClosed
	}
}
func (m *fakeMaster) Addr() net.Addr { return &net.TCPAddr{} }
func (m *fakeMaster) Close() error {
	m.once.Do(func() { close(m.done) })
	return nil
}

// kill ends the master and its connections.
func (m *fakeMaster) kill() { m.server.Close() }

func (m *fakeMaster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if m.delay > 0 {
		select {
		case <-time.After(m.delay):
		case <-m.done:
		}
	}
	m.mu.Lock()
	leader, recovering := m.leader, m.recovering
	m.mu.Unlock()
	switch {
	case leader != "":
		w.Header().Set("Location", "//"+leader+"/master"+r.URL.Path)
		w.WriteHeader(http.StatusTemporaryRedirect)
	case recovering:
		http.Error(w, "Master has not finished recovery", http.StatusServiceUnavailable)
	case r.URL.Path == "/api/v1":
		m.operator(w, r)
	case r.URL.Path == "/roles":
		m.mu.Lock()
		defer m.mu.Unlock()
		io.WriteString(w, m.roles)
	case r.URL.Path != schedulerPath:
		http.NotFound(w, r)
	case r.Method != http.MethodPost:
		http.Error(w, "405 Method Not Allowed.", http.StatusMethodNotAllowed)
	default:
		m.scheduler(w, r)
	}
}

func (m *fakeMaster) operator(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	var call master.Call
	if err := call.Unmarshal(body); err != nil {
		http.Error(w, "not expected", http.StatusBadRequest)
		return
	}
	m.mu.Lock()
	rejects, delay := m.rejectAgents, m.listingDelay
	var response master.Response
	switch call.Type {
	case master.Call_GET_AGENTS:
		m.listed++
		response = master.Response{Type: master.Response_GET_AGENTS,
			GetAgents: &master.Response_GetAgents{Agents: m.agents, RecoveredAgents: m.recovered}}
	case master.Call_GET_FLAGS:
		response = master.Response{Type: master.Response_GET_FLAGS,
			GetFlags: &master.Response_GetFlags{
				Flags: []mesos.Flag{{Name: "agent_reregister_timeout", Value: &m.reregisterTimeout}},
			}}
	case master.Call_GET_MAINTENANCE_SCHEDULE:
		rejects = rejects || m.rejectSchedule
		response = master.Response{Type: master.Response_GET_MAINTENANCE_SCHEDULE,
			GetMaintenanceSchedule: &master.Response_GetMaintenanceSchedule{Schedule: m.schedule}}
	}
	b, err := response.Marshal()
	m.mu.Unlock()
	if call.Type == master.Call_GET_AGENTS && delay > 0 && retry.Sleep(r.Context(), delay) != nil {
		return
	}
	if rejects {
		http.Error(w, "no", http.StatusForbidden)
		return
	}
	if err != nil {
		panic(err)
	}
	w.Header().Set("Content-Type", protobufType)
	w.Write(b)
}

func (m *fakeMaster) scheduler(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	call := new(scheduler.Call)
	if err != nil || r.Header.Get("Content-Type") != protobufType || call.Unmarshal(body) != nil {
		http.Error(w, "Failed to parse body into Call protobuf", http.StatusBadRequest)
		return
	}
	if call.Type == scheduler.Call_SUBSCRIBE {
		m.subscribe(w, r, call)
		return
	}
	m.mu.Lock()
	status, text := http.StatusAccepted, ""
	switch stream := r.Header.Get("Mesos-Stream-Id"); {
	case m.stream == nil:
		status, text = http.StatusForbidden, "Framework is not subscribed"
	case m.stream.id != stream:
		status, text = http.StatusBadRequest,
			"The stream ID '"+stream+
				"' included in this request didn't match the stream ID currently associated with framework ID f"
	default:
		m.calls = append(m.calls, call)
	}
	respond := m.respond
	m.mu.Unlock()
	if status == http.StatusAccepted && respond != nil {
		status, text = respond(call)
	}
	w.WriteHeader(status)
	io.WriteString(w, text)
}

func (m *fakeMaster) subscribe(w http.ResponseWriter, r *http.Request, call *scheduler.Call) {
	m.mu.Lock()
	m.subscribes = append(m.subscribes, call)
	m.streams++
	greeting := greeting(call)
	if m.greet != nil {
		greeting = m.greet(call)
	}
	if greeting == nil {
		status := m.rejection
		m.mu.Unlock()
		http.Error(w, "Failed to validate scheduler::Call: no", status)
		return
	}
	stream := &fakeStream{id: "stream-" + strconv.Itoa(m.streams), out: make(chan []byte), end: make(chan struct{})}
	m.stream = stream
	m.mu.Unlock()
	w.Header().Set("Content-Type", protobufType)
	w.Header().Set("Mesos-Stream-Id", stream.id)
	w.WriteHeader(http.StatusOK)
	w.Write(greeting)
	flush := http.NewResponseController(w)
	for {
		if flush.Flush() != nil {
			return
		}
		select {
		case b := <-stream.out:
			w.Write(b)
		case <-stream.end:
			return
		case <-m.done:
			return
		case <-r.Context().Done():
			return
		}
	}
}

// greeting returns SUBSCRIBED and the first HEARTBEAT.
func greeting(call *scheduler.Call) []byte {
	id := call.FrameworkID
	if id == nil {
		id = &mesos.FrameworkID{Value: "framework-1"}
	}
	interval := 15.0
	return append(record(&scheduler.Event{Type: scheduler.Event_SUBSCRIBED,
		Subscribed: &scheduler.Event_Subscribed{FrameworkID: id, HeartbeatIntervalSeconds: &interval}}),
		record(heartbeat)...)
}

var heartbeat = &scheduler.Event{Type: scheduler.Event_HEARTBEAT}

func errorEvent(message string) *scheduler.Event {
	return &scheduler.Event{Type: scheduler.Event_ERROR, Error: &scheduler.Event_Error{Message: message}}
}

func rescind(id string) *scheduler.Event {
	return &scheduler.Event{
		Type: scheduler.Event_RESCIND, Rescind: &scheduler.Event_Rescind{OfferID: mesos.OfferID{Value: id}},
	}
}

// record encodes an event for the stream.
func record(e *scheduler.Event) []byte {
	b, err := e.Marshal()
	if err != nil {
		panic(err)
	}
	return append([]byte(strconv.Itoa(len(b))+"\n"), b...)
}

// send writes events to the current stream.
func (m *fakeMaster) send(events ...*scheduler.Event) {
	for _, e := range events {
		m.current().out <- record(e)
	}
}

// endStream closes the current stream, as Mesos does after ERROR.
func (m *fakeMaster) endStream() {
	m.mu.Lock()
	defer m.mu.Unlock()
	close(m.stream.end)
	m.stream = nil
}

func (m *fakeMaster) current() *fakeStream {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.stream
}

// received returns the calls so far, except for SUBSCRIBE.
func (m *fakeMaster) received() []*scheduler.Call {
	m.mu.Lock()
	defer m.mu.Unlock()
	return append([]*scheduler.Call(nil), m.calls...)
}

func (m *fakeMaster) subscribed() []*scheduler.Call {
	m.mu.Lock()
	defer m.mu.Unlock()
	return append([]*scheduler.Call(nil), m.subscribes...)
}

// harness is a driver with an engine that records events.
type harness struct {
	*Driver
	mu     sync.Mutex
	events []core.Input
	// on, if set, is called with each event, in Deliver.
	on func(core.Input)
	// manual disables the automatic Subscribe after Connecting.
	manual bool
	result chan error
}

const testSHA = "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"

func testOptions() Options {
	return Options{
		Master:   "m1:5050",
		Executor: ExecutorOptions{URL: "http://scheduler:7300/executor", SHA256: testSHA},
		Logger:   slog.New(slog.DiscardHandler),
		Random:   func() float64 { return 1 },
	}
}

// run runs a driver until the test ends.
func (c *cluster) run(t *testing.T, o Options, b *harness) *harness {
	o.dial = c.dial
	o.Deliver = b.deliver
	b.Driver = New(o)
	b.result = make(chan error, 1)
	ctx, cancel := context.WithCancel(context.Background())
	go func() { b.result <- b.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-b.result; err != nil {
			require.ErrorAs(t, err, new(*FatalError), "Run")
		}
	})
	return b
}

func (b *harness) deliver(ctx context.Context, events ...core.Input) error {
	for _, e := range events {
		b.mu.Lock()
		b.events = append(b.events, e)
		on, manual := b.on, b.manual
		b.mu.Unlock()
		if _, connecting := e.(core.Connecting); connecting && !manual {
			b.Perform([]core.Call{core.Subscribe{FrameworkID: "f"}})
		}
		if on != nil {
			on(e)
		}
	}
	return ctx.Err()
}

// got returns the events since the last call, without those about lists of agents and response times.
func (b *harness) got() []core.Input {
	b.mu.Lock()
	defer b.mu.Unlock()
	var out []core.Input
	for _, e := range b.events {
		switch e.(type) {
		case core.Agents, core.ListingAgents, core.Responded:
		default:
			out = append(out, e)
		}
	}
	b.events = nil
	return out
}

// only returns the events of type T.
func only[T core.Input](events []core.Input) []T {
	var out []T
	for _, e := range events {
		if e, ok := e.(T); ok {
			out = append(out, e)
		}
	}
	return out
}

// bubble runs a test on a fake clock, with a master m1 and a driver.
func bubble(t *testing.T, test func(t *testing.T, m *fakeMaster, b *harness)) {
	synctest.Test(t, func(t *testing.T) {
		var c cluster
		m := c.start(t, "m1:5050")
		b := c.run(t, testOptions(), &harness{})
		synctest.Wait()
		require.Equal(t, []core.Input{core.Connecting{}, subscribedTo("m1:5050", "f")}, b.got())
		test(t, m, b)
	})
}

var errTest = errors.New("test")

func subscribedTo(master, framework string) core.Subscribed {
	return core.Subscribed{FrameworkID: framework, Master: master, Window: core.InitialWindow, ListsTasks: true}
}
