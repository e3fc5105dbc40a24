package mesos

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"syscall"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/master"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// Probe is a diagnostic command that each agent runs once, in a temporary framework.
type Probe struct {
	Name string // of the framework
	// Command is run by a shell. If it is empty, nothing is launched: the probe only checks whether Mesos accepts a
	// framework with this role, user and principal.
	Command string
	// Download is a URL that each agent first downloads to DownloadFile. The agent caches it if Cache is set.
	Download string
	Cache    bool
	// OfferTimeout is how long to wait for offers, and Timeout how long the command may run.
	OfferTimeout, Timeout time.Duration
}

// DownloadFile is the name of the downloaded file in the command's directory.
const DownloadFile = "downloaded"

// ProbeResult is the outcome of a Probe on one agent.
type ProbeResult struct {
	Host string
	// State is how the command ended, or its state when the time was up. It is 0 if the command was not
	// launched, because the agent offered too little.
	State    core.MesosState
	TimedOut bool   // it was still running when the time was up
	Exit     int    // its exit status, if it ended with one
	Reason   string // of Mesos, without REASON_
	Message  string
	// Download is why the agent could not download the file, if known.
	Download string

	url      string
	exited   bool // its executor has exited; only for commands that run as executors
	terminal bool // its terminal update has arrived
	done     bool
}

// probeResources are the resources of a command, and also of its executor: the minimum that Mesos accepts without a
// warning.
var probeResources = placement.Amounts{CPUs: toMillis(minExecutorCPUs), Memory: toMillis(minExecutorMemory)}

// probeRefuseSeconds is the offer filter for an agent that has been probed or lacks capacity.
const probeRefuseSeconds = 3600

// Probe runs a command on all agents, and returns the outcome on each.
//
// It does not affect this scheduler's framework. Offers are accepted or declined immediately, and unused resources go
// to other frameworks with the next allocation, by default a second later. The probe's framework is torn down at the
// end. If this process dies, Mesos does that, since the failover timeout is 0.
func (d *Driver) Probe(ctx context.Context, v Probe) ([]ProbeResult, error) {
	address, err := d.detectLeader(ctx)
	if err != nil {
		return nil, err
	}
	r := &prober{Probe: v, driver: d, master: address, agents: map[string]*ProbeResult{}, events: make(chan event)}
	r.http = &http.Client{
		Timeout:   max(d.o.CallTimeout, v.Timeout), // the commands may slow down the master's machine
		Transport: d.o.Credentials.wrap(&http.Transport{DialContext: d.connect}),
	}
	defer r.http.CloseIdleConnections()
	if v.Command != "" {
		r.listExpectedAgents(ctx)
	}
	teardown, err := r.subscribe(ctx)
	if err != nil {
		return nil, err
	}
	defer teardown()
	if v.Command == "" {
		return nil, nil
	}
	if err := r.run(ctx); err != nil {
		return nil, err
	}
	r.collectFetchErrors(ctx)
	all := []ProbeResult{}
	for _, a := range r.agents {
		all = append(all, *a)
	}
	slices.SortFunc(all, func(a, b ProbeResult) int { return cmp.Compare(a.Host, b.Host) })
	return all, nil
}

// prober is a probe in progress.
type prober struct {
	Probe
	driver    *Driver
	master    string
	http      *http.Client
	stream    string
	framework mesos.FrameworkID
	events    chan event
	agents    map[string]*ProbeResult // by id, which is also that of their task
	unseen    int                     // agents without an offer so far; -1 if unknown
	running   int
}

type event struct {
	*scheduler.Event
	err error
}

// listExpectedAgents records which agents may make offers. If listing is not allowed, the probe waits for the whole
// OfferTimeout.
func (r *prober) listExpectedAgents(ctx context.Context) {
	r.unseen = -1
	resp, err := r.driver.operatorCall(ctx, r.master, master.Call_GET_AGENTS)
	if err != nil {
		r.driver.log.Debug("cannot list agents", "error", err)
		return
	}
	listed := resp.GetGetAgents().GetAgents()
	for i := range listed {
		a := &listed[i]
		barred := agentBarReason(a, r.driver.o.Framework, "", nil, time.Now())
		if a.Active && a.AgentInfo.ID != nil && barred != placement.BarredDeactivated &&
			barred != placement.BarredGPUs {
			r.agents[a.AgentInfo.ID.Value] = &ProbeResult{Host: a.AgentInfo.Hostname}
		}
	}
	if len(r.agents) > 0 {
		r.unseen = len(r.agents)
	}
}

// subscribe registers the framework, and returns a function that removes it.
func (r *prober) subscribe(ctx context.Context) (teardown func(), err error) {
	o := r.driver.o.Framework
	o.Name = r.Name
	m := subscribeCall(o, core.Subscribe{Suppressed: r.Command == ""})
	failoverTimeout, checkpoint := 0.0, false
	m.Subscribe.FrameworkInfo.FailoverTimeout, m.Subscribe.FrameworkInfo.Checkpoint = &failoverTimeout, &checkpoint
	dialCtx, cancel := context.WithTimeout(ctx, r.driver.o.CallTimeout)
	defer cancel()
	conn, err := r.driver.dial(dialCtx, r.master)
	if err != nil {
		return nil, disconnectf("connect to the master %s: %v", r.master, err)
	}
	idleConn := &idleTimeoutConn{Conn: conn, timeout: r.driver.o.CallTimeout}
	s := &session{driver: r.driver, master: r.master}
	records, stream, err := s.subscribe(idleConn, m)
	var framework string
	var heartbeat time.Duration
	if err == nil {
		framework, heartbeat, err = s.readSubscribed(records)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	idleConn.timeout = time.Duration(float64(heartbeat) * r.driver.o.MaxSilence)
	r.stream, r.framework = stream, mesos.FrameworkID{Value: framework}

	quit := make(chan struct{})
	var reader sync.WaitGroup
	reader.Go(func() {
		for {
			e, err := s.nextEvent(records)
			select {
			case r.events <- event{e, err}:
			case <-quit:
				return
			}
			if err != nil {
				return
			}
		}
	})
	return func() {
		teardownCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		if err := r.call(teardownCtx, &scheduler.Call{Type: scheduler.Call_TEARDOWN}); err != nil {
			r.driver.log.Warn("cannot tear the framework down; mesos does it when the connection ends",
				"framework", framework, "error", err)
		}
		close(quit)
		conn.Close()
		reader.Wait()
	}, nil
}

// probeKillTimeout is how long agents may take to confirm the end of tasks that took too long.
const probeKillTimeout = 5 * time.Second

// run launches the command on every agent with enough capacity, and waits until it has ended everywhere.
func (r *prober) run(ctx context.Context) error {
	offers := time.After(r.OfferTimeout)
	var timeout <-chan time.Time // nil while waiting for offers
	for r.running > 0 || timeout == nil {
		select {
		case e := <-r.events:
			if e.err != nil {
				return e.err
			}
			if err := r.handle(ctx, e.Event); err != nil {
				return err
			}
			if timeout == nil && r.unseen == 0 {
				timeout = time.After(r.Timeout)
			}
		case <-offers:
			if err := r.call(ctx, &scheduler.Call{Type: scheduler.Call_SUPPRESS}); err != nil {
				return err
			}
			if timeout == nil {
				timeout = time.After(r.Timeout)
			}
		case <-timeout:
			return r.killAll(ctx)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (r *prober) handle(ctx context.Context, e *scheduler.Event) error {
	switch {
	case e.Type == scheduler.Event_ERROR:
		return classifyRejection(e.GetError().GetMessage())
	case e.Type == scheduler.Event_OFFERS && e.Offers != nil:
		for i := range e.Offers.Offers {
			if err := r.handleOffer(ctx, &e.Offers.Offers[i]); err != nil {
				return err
			}
		}
	case e.Type == scheduler.Event_FAILURE && e.Failure != nil:
		r.handleExecutorExit(e.Failure)
	case e.Type == scheduler.Event_UPDATE && e.Update != nil:
		return r.handleUpdate(ctx, &e.Update.Status)
	}
	return nil
}

// handleOffer launches the command on the agent of an offer, but only once.
func (r *prober) handleOffer(ctx context.Context, o *mesos.Offer) error {
	id := o.AgentID.Value
	a := r.agents[id]
	switch {
	case a == nil:
		a = &ProbeResult{}
		r.agents[id] = a
	case a.url == "" && r.unseen > 0:
		r.unseen--
	}
	a.Host, a.url = o.Hostname, r.driver.withAgentScheme(agentURL(o.URL))
	task, err := r.taskInfo(o)
	if a.State != 0 || err != nil {
		return r.call(ctx, &scheduler.Call{Type: scheduler.Call_DECLINE,
			Decline: &scheduler.Call_Decline{
				OfferIDs: []mesos.OfferID{o.ID}, Filters: refuseFilter(probeRefuseSeconds),
			}})
	}
	a.State = core.MesosStaging
	r.running++
	return r.call(ctx, &scheduler.Call{Type: scheduler.Call_ACCEPT, Accept: &scheduler.Call_Accept{
		OfferIDs: []mesos.OfferID{o.ID}, Filters: refuseFilter(probeRefuseSeconds),
		Operations: []mesos.Offer_Operation{
			{
				Type:   mesos.Offer_Operation_LAUNCH,
				Launch: &mesos.Offer_Operation_Launch{TaskInfos: []mesos.TaskInfo{task}},
			},
		},
	}})
}

// taskInfo returns the command as a task for the agent of an offer.
//
// Mesos's own executor runs it. With TLS, that executor can reach its agent only if agents have
// --executor_environment_variables for it, which Perigee does not need. So with TLS the command is an
// executor itself, which exits without having registered.
func (r *prober) taskInfo(o *mesos.Offer) (t mesos.TaskInfo, err error) {
	id := o.AgentID.Value
	p := newResourcePool(r.driver.o.Framework.Role, []*offer{{host: o.Hostname, resources: o.Resources}})
	t = mesos.TaskInfo{Name: r.Name, TaskID: mesos.TaskID{Value: id}, AgentID: o.AgentID}
	t.Resources, err = p.allocate(probeResources, nil)
	if err != nil {
		return t, err
	}
	shell, extract, name := true, false, DownloadFile
	command := &mesos.CommandInfo{Shell: &shell, Value: &r.Command}
	if r.Download != "" {
		command.URIs = []mesos.CommandInfo_URI{
			{Value: r.Download, Extract: &extract, Cache: &r.Cache, OutputFile: &name},
		}
	}
	if !r.runsAsExecutor() {
		t.Command = command
		return t, nil
	}
	t.Executor = &mesos.ExecutorInfo{
		Type:        mesos.ExecutorInfo_CUSTOM,
		ExecutorID:  mesos.ExecutorID{Value: id},
		FrameworkID: &r.framework,
		Command:     command,
	}
	t.Executor.Resources, err = p.allocate(probeResources, nil)
	return t, err
}

func (r *prober) runsAsExecutor() bool { return r.driver.o.TLS != nil }

// handleExecutorExit handles the end of an executor, which has the exit status. Mesos reports it before the last
// update of its task, but promises no order.
func (r *prober) handleExecutorExit(f *scheduler.Event_Failure) {
	if !r.runsAsExecutor() || f.ExecutorID == nil || f.Status == nil {
		return
	}
	a := r.agents[f.ExecutorID.Value]
	if a == nil || a.done || a.exited {
		return
	}
	a.exited = true
	if status := syscall.WaitStatus(*f.Status); status.Exited() && !a.TimedOut {
		a.Exit = status.ExitStatus()
	}
	if a.terminal {
		r.finalize(a)
	}
}

// executorTerminated is Mesos's reason for the end of a task whose executor has exited.
const executorTerminated = "EXECUTOR_TERMINATED"

// finalize completes a result once all events for its command have arrived.
func (r *prober) finalize(a *ProbeResult) {
	a.done = true
	r.running--
	if a.exited && a.Exit == 0 && a.Reason == executorTerminated && !a.TimedOut {
		a.State = core.MesosFinished
	}
}

func (r *prober) handleUpdate(ctx context.Context, s *mesos.TaskStatus) error {
	u, _ := coreUpdate(s) // it has no report
	if a := r.agents[u.Task]; a != nil && !a.done {
		if !a.TimedOut {
			a.State, a.Reason, a.Message = u.State, u.Reason, u.Message
		}
		if !r.runsAsExecutor() {
			_, _ = fmt.Sscanf(u.Message, "Command exited with status %d", &a.Exit)
		}
		a.terminal = isTerminal(s.GetState())
		if a.terminal && (a.exited || !r.runsAsExecutor() || u.Reason != executorTerminated) {
			r.finalize(a) // otherwise the end of the executor follows
		}
	}
	return r.acknowledge(ctx, s)
}

func (r *prober) acknowledge(ctx context.Context, s *mesos.TaskStatus) error {
	if len(s.UUID) == 0 || s.AgentID == nil {
		return nil
	}
	return r.call(ctx, &scheduler.Call{Type: scheduler.Call_ACKNOWLEDGE,
		Acknowledge: &scheduler.Call_Acknowledge{AgentID: *s.AgentID, TaskID: s.TaskID, UUID: s.UUID}})
}

// killAll kills the tasks that have timed out, and waits briefly for them to end: if Mesos tears down the framework
// while an executor is starting, it may leave the executor behind.
func (r *prober) killAll(ctx context.Context) error {
	for id, a := range r.agents {
		if a.State == 0 || a.done {
			continue
		}
		a.TimedOut = true
		if err := r.call(ctx, &scheduler.Call{Type: scheduler.Call_KILL,
			Kill: &scheduler.Call_Kill{TaskID: mesos.TaskID{Value: id}, AgentID: agentID(id)}}); err != nil {
			return err
		}
	}
	for timeout := time.After(probeKillTimeout); r.running > 0; {
		select {
		case e := <-r.events:
			if e.err != nil {
				return e.err
			}
			if err := r.handle(ctx, e.Event); err != nil {
				return err
			}
		case <-timeout:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// call sends a call of the framework, and waits for the response.
func (r *prober) call(ctx context.Context, m *scheduler.Call) error {
	m.FrameworkID = &r.framework
	body, err := m.Marshal()
	if err != nil {
		return fmt.Errorf("%s: %w", m.Type, err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+r.master+schedulerPath,
		bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("%s: %w", m.Type, err)
	}
	for name, value := range map[string]string{
		"Content-Type": protobufType, "Accept": protobufType, "Mesos-Stream-Id": r.stream,
	} {
		request.Header.Set(name, value)
	}
	resp, err := r.http.Do(request)
	if err != nil {
		return fmt.Errorf("%s: %w", m.Type, err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	if err != nil {
		return fmt.Errorf("%s: %w", m.Type, err)
	}
	if resp.StatusCode != http.StatusAccepted {
		return fmt.Errorf("%s returned %s: %s", m.Type, resp.Status, text)
	}
	return nil
}
