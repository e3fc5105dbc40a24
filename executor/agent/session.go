package agent

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/internal/redirect"
	"github.com/perigee-sched/perigee/internal/retry"
)

// ErrGone means that the agent will not return or does not accept this executor: it was unavailable for longer than its
// recovery timeout, does not recover executors, or does not know this one.
var ErrGone = errors.New("the agent is gone")

// Session is the connection to the agent. It survives restarts of the agent.
type Session struct {
	environment Environment
	client      *http.Client
	events      chan Event
	ledger      *ledger
	leader      leaderTracker
	container   atomic.Value // string: ID of the executor's container
}

// NewSession returns a session. Run connects it.
func NewSession(e Environment) *Session {
	transport := &http.Transport{
		DialContext:     (&net.Dialer{Timeout: 10 * time.Second}).DialContext,
		MaxIdleConns:    1,
		IdleConnTimeout: time.Second, // idle connections hold buffers
	}
	if e.TLS != nil {
		transport.DialTLSContext = e.TLS.Dialer(transport.DialContext, func(context.Context, string) string {
			return e.Host
		})
	}
	return &Session{
		environment: e,
		client:      &http.Client{Transport: transport, CheckRedirect: redirect.WithoutCredentials},
		events:      make(chan Event),
		ledger:      newLedger(e.Executor),
	}
}

// TrustCA accepts the scheduler's current CAs for the agent. Those of the launch stay valid, since this agent may be
// the last to get a new certificate, and no correction could reach an executor that rejects its agent.
func (s *Session) TrustCA(authorities string) error {
	if s.environment.TLS == nil {
		return nil
	}
	return s.environment.TLS.AlsoTrust(authorities)
}

// Events returns the channel of events from the agent. It is never closed.
func (s *Session) Events() <-chan Event { return s.events }

// Send queues a status update. Updates are sent in order, and resent after every restart of the agent until it
// acknowledges them.
func (s *Session) Send(status Status) { s.ledger.add(status) }

// WaitAcked waits until the agent has acknowledged all updates.
func (s *Session) WaitAcked(ctx context.Context) error { return s.ledger.waitAcked(ctx) }

// Run subscribes, and resubscribes whenever the connection breaks. It returns nil when ctx is done, or
// an error that wraps ErrGone when the agent is gone.
func (s *Session) Run(ctx context.Context) error {
	defer s.client.CloseIdleConnections()
	disconnectedAt, lastLogged := time.Now(), ""
	for attempt := 0; ; attempt++ {
		start := time.Now()
		subscribed, err := s.runSubscription(ctx, disconnectedAt.Add(s.environment.RecoveryTimeout))
		if ctx.Err() != nil {
			return nil
		}
		if subscribed {
			disconnectedAt = time.Now()
		}
		if subscribed && time.Since(start) > minStableSubscription {
			attempt = 0
		}
		var rejected *rejection
		switch {
		case errors.As(err, &rejected) && rejected.isPermanent():
			return fmt.Errorf("%w: %w", ErrGone, err)
		case !s.environment.Checkpoint:
			return fmt.Errorf("%w, and executors of this framework do not survive it: %w", ErrGone, err)
		case time.Since(disconnectedAt) >= s.environment.RecoveryTimeout:
			return fmt.Errorf("%w: it was unavailable for its recovery timeout of %s: %w",
				ErrGone, s.environment.RecoveryTimeout, err)
		}
		if err.Error() != lastLogged {
			lastLogged = err.Error()
			log.Printf("lost connection to the agent: %v", err)
		}
		if attempt > 0 {
			retry.Sleep(ctx, s.backoff())
		}
	}
}

// minStableSubscription is the minimum duration of a subscription for an immediate reconnect. It prevents a busy loop
// if the agent accepts and drops subscriptions.
const minStableSubscription = 50 * time.Millisecond

// backoff returns a random delay of at most half the time that a restarted agent waits for its
// executors.
func (s *Session) backoff() time.Duration {
	half := s.environment.MaxBackoff / 2
	return half/8 + rand.N(max(half-half/8, 1))
}

const (
	// subscribeTimeout is the timeout of a SUBSCRIBE call. Agents that start hundreds of executors
	// respond slowly, and they send the task only once, to the current subscription, even if the
	// executor has just given up on it. If the agent dies, the connection breaks.
	subscribeTimeout = time.Minute
	// updateTimeout is the timeout of an UPDATE call, which can safely be repeated.
	updateTimeout = 10 * time.Second
)

// runSubscription runs one subscription. It always returns an error, and whether the agent had accepted the
// subscription.
func (s *Session) runSubscription(ctx context.Context, deadline time.Time) (subscribed bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(min(time.Until(deadline), subscribeTimeout), func() {
		cancel(errors.New("no response to SUBSCRIBE"))
	})
	defer timer.Stop()
	resp, err := s.post(ctx, "SUBSCRIBE", s.ledger.prepareSubscribe())
	if ctx.Err() != nil && err != nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		return false, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return false, newRejection("SUBSCRIBE", resp)
	}
	timer.Stop()
	log.Print("subscribed to the agent")
	defer s.leader.attach(func() { cancel(errResubscribe) })()
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		if err := s.sendUpdates(ctx); err != nil {
			cancel(err) // also ends read
		}
	}()
	err = s.read(ctx, resp.Body)
	cancel(err)
	<-sent
	return true, context.Cause(ctx)
}

// read delivers events until the stream ends.
func (s *Session) read(ctx context.Context, body io.Reader) error {
	r := bufio.NewReaderSize(body, 1<<10)
	for {
		record, err := readRecord(r)
		if errors.Is(err, io.EOF) {
			return errors.New("it closed the connection")
		}
		if err != nil {
			return err
		}
		var e event
		if err := json.Unmarshal(record, &e); err != nil {
			return fmt.Errorf("read an event: %w", err)
		}
		if err := s.handle(ctx, &e); err != nil {
			return err
		}
	}
}

func (s *Session) handle(ctx context.Context, e *event) error {
	switch e.Type {
	case "SUBSCRIBED":
		s.container.Store(e.Subscribed.Container.Value)
		s.leader.set(e.Subscribed.Framework.WebUI)
		return s.deliver(ctx, Subscribed{})
	case "LAUNCH":
		var task taskInfo
		if err := json.Unmarshal(e.Launch.Task, &task); err != nil {
			return fmt.Errorf("read LAUNCH: %w", err)
		}
		s.ledger.addTask(task.Task.Value, e.Launch.Task)
		return s.deliver(ctx, Launch{Task: task.Task.Value, Data: task.Data, Memory: task.memory()})
	case "KILL":
		k := Kill{Task: e.Kill.Task.Value}
		if g := e.Kill.Policy.Grace; g != nil {
			d := time.Duration(g.Nanoseconds)
			k.Grace = &d
		}
		return s.deliver(ctx, k)
	case "ACKNOWLEDGED":
		s.ledger.ack(e.Acknowledged.Task.Value, e.Acknowledged.UUID)
	case "MESSAGE":
		return s.deliver(ctx, e.Message)
	case "SHUTDOWN":
		return s.deliver(ctx, Shutdown{})
	case "ERROR":
		return &rejection{call: "the session", status: "ERROR", body: e.Error.Message}
	}
	return nil // HEARTBEAT, and events added by later versions
}

func (s *Session) deliver(ctx context.Context, e Event) error {
	select {
	case s.events <- e:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// sendUpdates sends updates, oldest first, until ctx is done or the agent responds that this executor is
// not subscribed.
func (s *Session) sendUpdates(ctx context.Context) error {
	for {
		u, err := s.ledger.next(ctx)
		if err != nil {
			return nil
		}
		switch err := s.sendUpdate(ctx, u); {
		case err == nil:
			s.ledger.markSent(u)
		case ctx.Err() != nil:
			return nil
		case isRejection(err, http.StatusForbidden):
			return err
		case isRejection(err, http.StatusBadRequest):
			log.Printf("the agent rejected the update to %s: %v", u.Status.State, err)
			s.ledger.markSent(u) // a retry would fail, too
		default:
			log.Printf("cannot send the update to %s yet: %v", u.Status.State, err)
			retry.Sleep(ctx, s.backoff()/4)
		}
	}
}

func (s *Session) sendUpdate(ctx context.Context, u *update) error {
	ctx, cancel := context.WithTimeout(ctx, updateTimeout)
	defer cancel()
	resp, err := s.post(ctx, "UPDATE", func(c *call) { c.Update = u })
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusAccepted {
		return newRejection("UPDATE", resp)
	}
	return nil
}

// url returns the URL of the agent API. The executor API is at /executor below it.
func (s *Session) url() string {
	scheme := "http"
	if s.environment.TLS != nil {
		scheme = "https"
	}
	return scheme + "://" + s.environment.Endpoint + "/api/v1"
}

func (s *Session) post(ctx context.Context, name string, fill func(*call)) (*http.Response, error) {
	c := call{Type: name, Framework: identifier{s.environment.Framework}, Executor: identifier{s.environment.Executor}}
	fill(&c)
	return s.postTo(ctx, s.url()+"/executor", name, &c)
}

func (s *Session) postTo(ctx context.Context, url, name string, call any) (*http.Response, error) {
	body, err := json.Marshal(call)
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", name, err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("make %s: %w", name, err)
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Accept", "application/json")
	if s.environment.Token != "" {
		req.Header.Set("Authorization", "Bearer "+s.environment.Token)
	}
	resp, err := s.client.Do(req)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return resp, nil
}
