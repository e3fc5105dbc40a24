package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
)

// getFromPeer decodes another scheduler's response of at most limit bytes.
func (s *peers) getFromPeer(ctx context.Context, url string, limit int64, into any) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	s.signRequest(r, "")
	resp, err := s.transport.RoundTrip(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("it responded with %s", resp.Status)
	}
	return json.NewDecoder(io.LimitReader(resp.Body, limit)).Decode(into)
}
