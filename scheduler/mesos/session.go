package mesos

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mesos/mesos-go/api/v1/lib/scheduler"
	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/internal/libprocess"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

const (
	schedulerPath = "/api/v1/scheduler"
	protobufType  = "application/x-protobuf"
	// defaultHeartbeat is Mesos's default, for masters that do not report their interval.
	defaultHeartbeat = 15 * time.Second
)

// session is one subscription.
type session struct {
	driver *Driver
	master string // host:port
	region string // of the masters, "" if they have none

	options  atomic.Pointer[FrameworkOptions] // see framework
	launcher *launcher
	decoder  eventDecoder
	head     string // of each request, up to the value of Content-Length
	// heartbeats counts the heartbeats. The second one proves that the subscription is stable; a master may end many in
	// a row immediately.
	heartbeats    int
	seenAgents    map[string]bool           // agents for which GET_AGENTS was requested
	hasListed     atomic.Bool               // the first GET_AGENTS has begun
	operatedAt    atomic.Pointer[time.Time] // see watchOperations
	flagQueries   chan []flagsQuery         // capacity 1, for queryFlagsLoop
	startFailures chan core.Update          // for readStartErrors
	// planned is the maintenance schedule as last read.
	planned  map[machine]placement.Window
	rejected sync.Map // has each optionalCall whose rejection was logged

	subscribedAt time.Time // when it was accepted
	flagsMu      sync.Mutex
	flags        *masterFlags // nil until the master has responded

	overdue        overdueAgents
	disconnectedAt map[string]time.Time // by agent; only for pollAgents
}

// serve subscribes, and returns the reason when the subscription ends. It reports incomplete calls to the outbox.
// stable is true if the subscription lasted for two heartbeats.
func (d *Driver) serve(
	ctx context.Context, master string, watch func(context.Context) error, sub core.Subscribe,
) (stable bool, err error) {
	s := &session{
		driver: d, master: master,
		seenAgents:    make(map[string]bool),
		flagQueries:   make(chan []flagsQuery, 1),
		startFailures: make(chan core.Update, maxDelayedUpdates),
	}
	s.addRoles(sub.Roles)
	var lanes []*lane
	defer func() { s.close(lanes) }()

	dialCtx, cancel := context.WithTimeout(ctx, d.requestTimeout(ctx))
	defer cancel()
	conn, err := d.dial(dialCtx, master)
	if err != nil {
		return false, disconnectf("connect to the master %s: %v", master, err)
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()

	idleConn := &idleTimeoutConn{Conn: conn, timeout: d.requestTimeout(ctx)}
	records, stream, err := s.subscribe(idleConn, subscribeCall(d.o.Framework, sub))
	if err != nil {
		return false, err
	}
	framework, heartbeat, err := s.readSubscribed(records)
	if err != nil {
		return false, err
	}
	idleConn.timeout = time.Duration(float64(heartbeat) * d.o.MaxSilence)
	s.subscribedAt = time.Now()
	s.launcher = d.newLauncher(framework)
	s.head = requestHead(master, stream, d.o.Credentials)
	for range d.o.Lanes + 1 { // one for queries
		lanes = append(lanes, newLane(s))
	}
	subscribed := core.Subscribed{FrameworkID: framework, Master: master, Window: core.InitialWindow, ListsTasks: true}
	if err := d.outbox.putBlocking(ctx, subscribed); err != nil {
		return false, err
	}
	d.stats.subscriptions.Add(1)
	d.stats.subscribed.Store(true)
	d.log.Info("subscribed to mesos", "master", master, "framework", framework, "heartbeat", heartbeat)
	d.queue.open(lanes)

	g, inner := errgroup.WithContext(ctx)
	defer context.AfterFunc(inner, func() { conn.Close() })()
	hasFlags, hasSurveyed := make(chan struct{}), make(chan struct{})
	g.Go(func() error { return s.watchRemovals(inner, hasFlags, hasSurveyed) })
	g.Go(func() error {
		if awaitOrTimeout(inner, hasFlags, maxFlagsWait) {
			awaitOrTimeout(inner, hasSurveyed, maxSurveyWait)
		}
		return s.readEvents(inner, records)
	})
	g.Go(func() error { return s.pollAgents(inner, time.Duration(sub.ListAfter)*time.Millisecond) })
	g.Go(func() error { return s.listTasksLoop(inner) })
	g.Go(func() error { return s.queryFlagsLoop(inner) })
	g.Go(func() error { return s.readStartErrors(inner) })
	g.Go(func() error { return s.reportOverdue(inner, lanes) })
	g.Go(func() error { return watch(inner) })
	for _, l := range lanes {
		g.Go(func() error { return l.run(inner) })
	}
	err = g.Wait()
	return s.heartbeats > 1, err
}

// subscribe sends SUBSCRIBE and reads the response headers.
func (s *session) subscribe(conn net.Conn, m *scheduler.Call) (*recordReader, string, error) {
	count(&s.driver.stats.calls, int32(scheduler.Call_SUBSCRIBE))
	request := appendMessage([]byte(requestHead(s.master, "", s.driver.o.Credentials)), m)
	if err := conn.SetWriteDeadline(time.Now().Add(s.driver.o.CallTimeout)); err != nil {
		return nil, "", disconnectf("SUBSCRIBE: %v", err)
	}
	if !s.driver.o.IsLeader() {
		return nil, "", errDeposed
	}
	if _, err := conn.Write(request); err != nil {
		return nil, "", disconnectf("SUBSCRIBE: %v", err)
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), post)
	if err != nil {
		return nil, "", disconnectf("SUBSCRIBE: %v", err)
	}
	if resp.StatusCode == http.StatusOK {
		if t := resp.Header.Get("Content-Type"); t != protobufType {
			return nil, "", disconnectf("the SUBSCRIBE response has content type %q, wanted %s", t, protobufType)
		}
		stream := resp.Header.Get("Mesos-Stream-Id")
		if stream == "" {
			return nil, "", disconnectf("the SUBSCRIBE response has no Mesos-Stream-Id: is %s a mesos master?",
				s.master)
		}
		return &recordReader{r: bufio.NewReaderSize(resp.Body, 64<<10)}, stream, nil
	}
	count(&s.driver.stats.failures, int32(scheduler.Call_SUBSCRIBE))
	text, _ := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	switch resp.StatusCode {
	case http.StatusTemporaryRedirect:
		return nil, "", disconnectf("%s does not lead (any more)", s.master)
	case http.StatusBadRequest:
		return nil, "", classifyRejection(string(text))
	case http.StatusUnauthorized:
		if s.driver.o.Credentials.Principal == "" {
			return nil, "", disconnectf(
				"the master wants schedulers to authenticate: set mesos.principal and mesos.secret (%s)", text)
		}
		return nil, "", disconnectf("the master does not know mesos.principal %q with this mesos.secret: "+
			"correct them, or the master's --credentials (%s)", s.driver.o.Credentials.Principal, text)
	}
	return nil, "", disconnectf("SUBSCRIBE returned %s: %s", resp.Status, text)
}

// readSubscribed reads up to SUBSCRIBED, which comes first.
func (s *session) readSubscribed(records *recordReader) (framework string, heartbeat time.Duration, err error) {
	for {
		e, err := s.nextEvent(records)
		switch {
		case err != nil:
			return "", 0, err
		case e.Type == scheduler.Event_ERROR:
			return "", 0, classifyRejection(e.GetError().GetMessage())
		case e.Type != scheduler.Event_SUBSCRIBED:
			continue
		}
		heartbeat = defaultHeartbeat
		if seconds := e.Subscribed.GetHeartbeatIntervalSeconds(); seconds > 0 {
			heartbeat = time.Duration(seconds * float64(time.Second))
		}
		s.region = region(e.Subscribed.GetMasterInfo().GetDomain())
		return e.Subscribed.GetFrameworkID().GetValue(), heartbeat, nil
	}
}

// errDeposed ends or prevents a subscription.
var errDeposed = disconnectf("nothing is sent: another scheduler may lead")

// close drops all incomplete calls, and reports the outcome of launches.
func (s *session) close(lanes []*lane) {
	d := s.driver
	d.stats.subscribed.Store(false)
	const reason = "the subscription ended"
	for _, l := range lanes {
		for _, c := range l.sent {
			d.drop(c.Call, reason+" before Mesos responded")
		}
	}
	for _, c := range d.queue.close() {
		d.drop(c.Call, reason+" before it was sent")
	}
	d.offers.clear()
	d.dockerPulls.failAll(reason)
}

// appendRequest appends the request of a call to b. If the call cannot be made, it completes the call and
// appends nothing.
func (s *session) appendRequest(b []byte, c *call) []byte {
	m, err := s.message(c.Call)
	if err != nil {
		s.driver.log.Error("cannot launch", "error", err)
		s.driver.drop(c.Call, err.Error())
		if m == nil {
			s.complete(c)
			return b
		}
		c.Call = core.Decline{} // the master will respond to this DECLINE
	}
	count(&s.driver.stats.calls, int32(m.Type))
	return appendMessage(append(b, s.head...), m)
}

// handleResponse handles the response to a call. The responses of a lane arrive in order. An error ends the
// subscription.
func (s *session) handleResponse(c *call, status int, text string) error {
	defer s.complete(c)
	if update, isUpdate := c.Call.(core.UpdateRoles); isUpdate {
		if e, isFinal := updateResponse(update, status, text); isFinal {
			s.driver.outbox.put(e)
			return nil
		}
	}
	accept, isAccept := c.Call.(core.Accept)
	if status == http.StatusAccepted {
		if isAccept {
			s.driver.outbox.put(accept.Response(""))
		}
		if len(accept.Operations) > 0 {
			signal(s.driver.agentsDue)
		}
		return nil
	}
	kind := callType(c.Call)
	count(&s.driver.stats.failures, int32(kind))
	if libprocess.IsUnknownCall(status, text) {
		text = strings.TrimSpace(text + " (the master's version of Mesos does not know this call: upgrade it)")
	}
	problem := fmt.Sprintf("%s returned %d: %s", kind, status, text)
	s.driver.log.Error("mesos rejected a call", "call", kind, "status", status, "text", text)
	if isAccept {
		s.driver.outbox.put(accept.Response(problem))
		s.driver.dockerPulls.failLaunch(accept, problem)
	}
	if status >= 500 || isStaleStream(status, text) {
		return disconnectError(problem)
	}
	return nil
}

func requestHead(master, stream string, c Credentials) string {
	head := "POST " + schedulerPath + " HTTP/1.1\r\nHost: " + master + "\r\nUser-Agent: perigee\r\n" +
		"Content-Type: " + protobufType + "\r\nAccept: " + protobufType + "\r\n"
	if c.Principal != "" {
		head += "Authorization: " + c.header() + "\r\n"
	}
	if stream != "" {
		head += "Mesos-Stream-Id: " + stream + "\r\n"
	}
	return head + "Content-Length: "
}

// appendMessage appends the rest of a request's head, and its body.
func appendMessage(b []byte, m *scheduler.Call) []byte {
	size := m.Size()
	b = strconv.AppendInt(b, int64(size), 10)
	b = append(b, "\r\n\r\n"...)
	start := len(b)
	b = append(b, make([]byte, size)...)
	if _, err := m.MarshalTo(b[start:]); err != nil {
		// This fails only if a required field is nil, and message sets all of them.
		panic(fmt.Sprintf("mesos: marshal %s: %v", m.Type, err))
	}
	return b
}

// idleTimeoutConn limits how long a read may wait for data. Time between reads does not count, so that a slow
// engine is not mistaken for a dead master.
type idleTimeoutConn struct {
	net.Conn
	timeout time.Duration
}

func (c *idleTimeoutConn) Read(b []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(c.timeout)); err != nil {
		return 0, err
	}
	return c.Conn.Read(b)
}
