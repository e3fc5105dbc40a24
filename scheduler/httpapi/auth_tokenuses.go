package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
)

const (
	// tokenUsesPath is where a standby reports the tokens used with it to the leader.
	tokenUsesPath = schedulerPath + "/token-uses"
	// usesSaveInterval is how often to save the uses of tokens.
	usesSaveInterval = time.Minute
	// usesTimeout bounds a save, including the last one at shutdown.
	usesTimeout = 3 * time.Second
	// maxUsesBody is enough for the maximum number of tokens.
	maxUsesBody = 4 << 20
)

// tokenUses holds the unsaved uses of tokens: the last time and address for each. It contains only
// existing tokens.
type tokenUses struct {
	*peers
	mu   sync.Mutex
	last map[string]core.TokenUse // by id
}

func (u *tokenUses) add(uses ...core.TokenUse) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.last == nil {
		u.last = map[string]core.TokenUse{}
	}
	for _, use := range uses {
		if use.At >= u.last[use.ID].At {
			u.last[use.ID] = use
		}
	}
}

func (u *tokenUses) take() []core.TokenUse {
	u.mu.Lock()
	defer u.mu.Unlock()
	all := slices.SortedFunc(maps.Values(u.last), func(a, b core.TokenUse) int { return cmp.Compare(a.ID, b.ID) })
	clear(u.last)
	return all
}

// saveLoop saves the uses of tokens every minute until ctx ends, and then once more. The leader writes the uses
// recorded by all schedulers in one entry, and nothing if there are none. saveLoop returns nil.
func (s *tokenUses) saveLoop(ctx context.Context) error {
	tick := time.NewTicker(usesSaveInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			s.save(ctx)
		case <-ctx.Done():
			s.save(context.WithoutCancel(ctx))
			return nil
		}
	}
}

// save saves the uses of tokens, or reports them to the leader if this scheduler does not lead.
// After a failure, they are saved the next time.
func (s *tokenUses) save(ctx context.Context) {
	v := s.Scheduler.View()
	s.add(s.streams.uses(v)...)
	now := time.Now().UnixMilli() // a use in the future was recorded while the clock was wrong
	uses := slices.DeleteFunc(s.take(), func(u core.TokenUse) bool {
		t := v.Token(u.ID)
		return t == nil || u.At < t.LastUsedAt+core.TokenUseInterval && t.LastUsedAt <= now
	})
	if len(uses) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, usesTimeout)
	defer cancel()
	var err error
	if v.Leads {
		_, _, err = s.Scheduler.Do(ctx, core.Request{Op: core.UseTokens{Uses: uses}})
	} else {
		err = s.report(ctx, uses)
	}
	if err != nil {
		s.add(uses...)
		s.Log.Debug("cannot save token uses; retrying later", "tokens", len(uses), "error", err)
	}
}

// report reports uses to the leader, which saves them with its own.
func (s *tokenUses) report(ctx context.Context, uses []core.TokenUse) error {
	leader := s.Scheduler.Leader()
	if leader == "" || leader == s.Scheduler.Status().Address {
		return fmt.Errorf("nobody leads")
	}
	body, err := json.Marshal(uses)
	if err != nil {
		return err
	}
	// The proof of identity signs only the URL, so the URL contains the body's digest.
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, leader+tokenUsesPath+"?sha256="+digestOf(body),
		bytes.NewReader(body))
	if err != nil {
		return err
	}
	s.signRequest(r, "")
	resp, err := s.transport.RoundTrip(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusNoContent {
		return fmt.Errorf("the leader responded with %s", resp.Status)
	}
	return nil
}

func digestOf(body []byte) string {
	sum := sha256.Sum256(body)
	return hex.EncodeToString(sum[:])
}

// receive accepts a report from another scheduler.
func (s *tokenUses) receive(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxUsesBody))
	var uses []core.TokenUse
	switch {
	case err != nil:
		newProblem(http.StatusBadRequest, "the body cannot be read: %v", err).write(w)
		return
	case r.URL.Query().Get("sha256") != digestOf(body):
		newProblem(http.StatusBadRequest, "the body does not match its proof").write(w)
		return
	}
	if err := json.Unmarshal(body, &uses); err != nil {
		newProblem(http.StatusBadRequest, "the body is not valid: %v", err).write(w)
		return
	}
	v := s.Scheduler.View()
	s.add(slices.DeleteFunc(uses, func(u core.TokenUse) bool { return v.Token(u.ID) == nil })...)
	w.WriteHeader(http.StatusNoContent)
}
