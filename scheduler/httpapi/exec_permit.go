package httpapi

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// permitTTL is how long a permit is valid, including an allowance for clock skew between schedulers.
const permitTTL = time.Minute

// permit proves that a command is in the audit log. The leader signs it, and the scheduler that runs the command
// verifies it.
type permit struct {
	ID       string
	Task     string // or:
	Volume   string
	Job      string // of the volume's one-off task
	Index    uint64 // of the journal, from which on that job exists
	Caller   string // who may use it
	Command  []string
	Terminal bool
	Sidecar  string
	Until    int64 // Unix ms
}

// permits issues permits, and accepts each of them once.
type permits struct {
	scheduler Scheduler
	mu        sync.Mutex
	used      map[string]int64 // expiry by permit ID
}

var encoding = base64.RawURLEncoding

// issue returns a signed permit for a command that is already in the audit log.
func (s *permits) issue(c *caller, p permit) (*api.ExecPermit, error) {
	p.ID, p.Caller, p.Until = rand.Text(), c.scope(), time.Now().Add(permitTTL).UnixMilli()
	text, err := json.Marshal(p)
	if err != nil {
		return nil, err
	}
	signature, err := s.sign(text)
	if err != nil {
		return nil, err
	}
	return &api.ExecPermit{
		Task:   p.Task,
		Permit: encoding.EncodeToString(text) + "." + encoding.EncodeToString(signature),
		Until:  millis(p.Until),
	}, nil
}

func (s *permits) sign(text []byte) ([]byte, error) {
	key := deriveKey(s.scheduler.View(), "exec")
	if key == nil {
		return nil, newProblem(http.StatusServiceUnavailable, "this scheduler does not know the cluster's secret yet").
			withKind("unavailable").retryAfter(1)
	}
	h := hmac.New(sha256.New, key)
	h.Write(text)
	return h.Sum(nil), nil
}

// redeem verifies that a permit is valid for the caller and the task or volume, marks it as used, and returns it.
func (s *permits) redeem(c *caller, task, volume, text string) (*permit, error) {
	encodedContent, encodedSignature, _ := strings.Cut(text, ".")
	content, _ := encoding.DecodeString(encodedContent) // a malformed permit fails the signature check
	signature, _ := encoding.DecodeString(encodedSignature)
	want, err := s.sign(content)
	if err != nil {
		return nil, err
	}
	var p permit
	if !hmac.Equal(signature, want) || json.Unmarshal(content, &p) != nil ||
		p.Task != task || p.Volume != volume || p.Caller != c.scope() {
		return nil, newProblem(http.StatusForbidden, "the permit is not valid here: request one with POST").
			withKind("forbidden")
	}
	if now := time.Now().UnixMilli(); now > p.Until || !s.markUsed(&p, now) {
		return nil, newProblem(http.StatusForbidden, "the permit has expired, or was used before: request another one").
			withKind("forbidden")
	}
	return &p, nil
}

// markUsed records the use of a permit. It returns false if this scheduler has accepted the permit before.
func (s *permits) markUsed(p *permit, now int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, until := range s.used {
		if until < now {
			delete(s.used, id)
		}
	}
	if s.used[p.ID] != 0 {
		return false
	}
	s.used[p.ID] = p.Until
	return true
}
