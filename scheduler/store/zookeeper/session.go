package zookeeper

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
)

// Session is one ZooKeeper session. It survives lost connections until it expires. It is safe for
// concurrent use.
type Session struct {
	client *Client
	conn   *zk.Conn
	dialer *dialer

	requestSize requestSize

	expired     chan struct{}
	expiredOnce sync.Once

	mu          sync.Mutex
	state       zk.State
	authed      bool          // credentials were sent; the library repeats them after reconnecting
	changed     chan struct{} // closed at the next change of state
	lastContact time.Time     // when the latest acknowledged write was sent
	assigned    chan struct{} // closed once conn is set
}

func newSession(c *Client) (*Session, error) {
	s := &Session{
		client: c, dialer: newDialer(c.options.SessionTimeout, c.options.TLS),
		expired: make(chan struct{}), changed: make(chan struct{}), assigned: make(chan struct{}),
		authed: c.options.Credentials == "",
	}
	conn, _, err := zk.Connect(c.options.Servers, c.options.SessionTimeout,
		zk.WithLogInfo(false), zk.WithLogger(logger{c.options.Logger}),
		zk.WithDialer(s.dialer.dial), zk.WithHostProvider(new(hostProvider)), zk.WithEventCallback(s.observe))
	if err != nil {
		return nil, fmt.Errorf("zookeeper: %w", err)
	}
	s.conn = conn
	close(s.assigned)
	return s, nil
}

// observe handles the library's events. The library waits for it to return, so after an expiry observe
// closes the connection before the library can begin another session.
func (s *Session) observe(e zk.Event) {
	if e.Type != zk.EventSession {
		return
	}
	s.requestSize.accepted.Store(0)
	s.mu.Lock()
	s.state = e.State
	close(s.changed)
	s.changed = make(chan struct{})
	s.mu.Unlock()
	if e.State == zk.StateExpired {
		s.expire()
		<-s.assigned
		s.conn.Close()
	}
}

func (s *Session) expire() { s.expiredOnce.Do(func() { close(s.expired) }) }

// Expired is closed when the session is known to have ended.
func (s *Session) Expired() <-chan struct{} { return s.expired }

func (s *Session) hasExpired() bool {
	select {
	case <-s.expired:
		return true
	default:
		return false
	}
}

// Ready waits until the session is connected. It returns ErrSessionExpired, or an error with the
// cause if ctx ends first.
func (s *Session) Ready(ctx context.Context) error {
	for {
		s.mu.Lock()
		connected, authed, changed := s.state == zk.StateHasSession, s.authed, s.changed
		s.mu.Unlock()
		if s.hasExpired() {
			return ErrSessionExpired
		}
		if connected && authed {
			return nil
		}
		if connected {
			if err := s.conn.AddAuth("digest", []byte(s.client.options.Credentials)); err == nil {
				s.mu.Lock()
				s.authed = true
				s.mu.Unlock()
				continue
			}
		}
		select {
		case <-changed:
		case <-s.expired:
		case <-ctx.Done():
			return fmt.Errorf("zookeeper %s gives no session: %s: %w", s.client.Servers(),
				cmp.Or(s.dialer.describeFailures(), "no server was reached yet"), ctx.Err())
		}
	}
}

// Reconnected returns a channel that is closed when the state of the connection next changes. Watches
// survive a reconnect, but miss znodes that were created and deleted in between.
func (s *Session) Reconnected() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changed
}

// Timeout returns the session timeout that the server granted.
func (s *Session) Timeout() time.Duration { return s.dialer.sessionTimeout() }

// LastResponse returns when a server last sent anything, or the zero time. The library notices a link that drops
// packets only two thirds of a session timeout later.
func (s *Session) LastResponse() time.Time {
	if at := s.dialer.receivedAt.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

// LastContact returns when the latest acknowledged write was sent. The session was alive then. Reads prove nothing,
// because a partitioned server still responds to them.
func (s *Session) LastContact() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastContact
}

// Deadline returns the time, on this machine's clock, before which the session cannot have expired.
// Servers report live sessions to their leader only every half tick (one second by default), so a write
// may count as sent up to that much earlier. A margin of a sixth of the timeout covers this.
func (s *Session) Deadline() time.Time {
	contact := s.LastContact()
	if contact.IsZero() || s.hasExpired() {
		return time.Time{}
	}
	return contact.Add(s.Timeout() - s.Timeout()/6)
}

// observeWrite records the send time of a successful write as the last contact, and translates the error of a failed
// one.
func (s *Session) observeWrite(sent time.Time, err error) error {
	if err != nil {
		return s.translateError(err)
	}
	s.mu.Lock()
	if sent.After(s.lastContact) {
		s.lastContact = sent
	}
	s.mu.Unlock()
	return nil
}

// close also ends the session on the server, if a server can be reached.
func (s *Session) close() {
	s.expire()
	s.conn.Close()
	s.dialer.close()
}

// translateError converts the library's errors to those of this package.
func (s *Session) translateError(err error) error {
	switch {
	case err == nil:
		return nil
	case err.Error() == "unknown error: -124": // the library has no value for SESSIONCLOSEDREQUIRESASLAUTH
		return ErrAuthRequired
	case s.hasExpired(), errors.Is(err, zk.ErrSessionExpired):
		return ErrSessionExpired
	case IsConnectionLost(err):
		return fmt.Errorf("%w: %s", ErrConnectionLost, cmp.Or(s.dialer.describeFailures(), err.Error()))
	case errors.Is(err, zk.ErrNoAuth), errors.Is(err, zk.ErrAuthFailed):
		return fmt.Errorf("%w: %w", ErrNotPermitted, err)
	}
	return err
}

// IsConnectionLost reports whether err means that the response to a request was not received.
func IsConnectionLost(err error) bool {
	for _, e := range []error{
		ErrConnectionLost, zk.ErrConnectionClosed, zk.ErrNoServer, zk.ErrClosing, zk.ErrSessionMoved,
	} {
		if errors.Is(err, e) {
			return true
		}
	}
	return errors.As(err, new(*net.OpError)) // the library passes on the errors of writes
}

// IsRetryable reports whether a retry may succeed after reconnecting or in a new session.
func IsRetryable(err error) bool { return IsConnectionLost(err) || errors.Is(err, ErrSessionExpired) }
