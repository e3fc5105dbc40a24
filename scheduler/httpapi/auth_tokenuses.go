package httpapi

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/tokenuse"
)

const (
	// tokenUsesPath is where a standby reports the tokens used with it to the leader.
	tokenUsesPath = schedulerPath + "/token-uses"
	// maxUsesBody is enough for the maximum number of tokens.
	maxUsesBody = 4 << 20
)

// tokenUses passes the uses of tokens from standbys to the leader's saver.
type tokenUses struct {
	*peers
	saver *tokenuse.Saver
}

func newTokenUses(p *peers) *tokenUses {
	u := &tokenUses{peers: p}
	u.saver = &tokenuse.Saver{Scheduler: p.Scheduler, InUse: p.streams.uses, Report: u.report, Log: p.Log}
	return u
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
	s.saver.Add(slices.DeleteFunc(uses, func(u core.TokenUse) bool { return v.Token(u.ID) == nil })...)
	w.WriteHeader(http.StatusNoContent)
}
