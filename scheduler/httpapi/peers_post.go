package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/perigee-sched/perigee/api"
)

// postToLeader sends a standby's own request. Its content is in the query, because the proof of identity signs only the
// URL.
func (s *peers) postToLeader(ctx context.Context, path string, query url.Values) error {
	leader := s.Scheduler.Leader()
	if leader == "" {
		return errors.New("no scheduler leads")
	}
	if err := s.postToPeer(ctx, leader+path+"?"+query.Encode()); err != nil {
		return fmt.Errorf("ask the leader, %s: %w", leader, err)
	}
	return nil
}

func (s *peers) postToPeer(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, address, nil)
	if err != nil {
		return err
	}
	s.signRequest(r, "")
	resp, err := s.transport.RoundTrip(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusNoContent {
		return nil
	}
	var p api.Problem
	_ = json.NewDecoder(io.LimitReader(resp.Body, maxSmallBody)).Decode(&p) // only for the message
	return errors.New(cmp.Or(p.Detail, resp.Status))
}
