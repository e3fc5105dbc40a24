package ui

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"slices"
)

// warningCollector is a transport that keeps the warnings in the API's responses to writes, so that no action has to
// pass them on.
type warningCollector struct {
	next     http.RoundTripper
	warnings []string // distinct
}

// RoundTrip implements http.RoundTripper.
func (c *warningCollector) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := c.next.RoundTrip(r)
	if err != nil || r.Method == http.MethodGet {
		return resp, err
	}
	body, err := io.ReadAll(resp.Body)
	resp.Body.Close()
	if err != nil {
		return nil, err
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	var written struct{ Warnings []string }
	_ = json.Unmarshal(body, &written) // the client reports an invalid response
	for _, warning := range written.Warnings {
		if !slices.Contains(c.warnings, warning) {
			c.warnings = append(c.warnings, warning)
		}
	}
	return resp, nil
}
