package usage

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/internal/libprocess"
)

const (
	// agentTimeout is the timeout of a request to an agent.
	agentTimeout = 5 * time.Second
	// maxResponse bounds the size of an agent's response. A container takes about 1 KiB.
	maxResponse = 64 << 20
)

// container is an entry of an agent's /containers. The available statistics depend on the agent's
// isolators.
type container struct {
	Executor   string      `json:"executor_id"`
	Statistics *statistics `json:"statistics"`
}

type statistics struct {
	Timestamp float64  `json:"timestamp"`
	User      float64  `json:"cpus_user_time_secs"`
	System    float64  `json:"cpus_system_time_secs"`
	Memory    float64  `json:"mem_rss_bytes"`
	Disk      *float64 `json:"disk_used_bytes"`
}

var buffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// queryContainers returns the containers of an agent.
func (m *Meter) queryContainers(ctx context.Context, a *Agent) ([]container, error) {
	ctx, cancel := context.WithTimeout(ctx, agentTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimRight(a.URL, "/")+"/containers", nil)
	if err != nil {
		return nil, err
	}
	r.Host = a.Host // The certificate may be for the host name, while the URL has the address.
	resp, err := m.Transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if r := libprocess.ParseRejection(resp, "", "get_endpoints (/containers)"); r != nil && !m.rejected.Swap(true) {
		m.Log.Warn("an agent rejects /containers, so the usage of its tasks is unknown", "agent", a.Host, "error", r)
	}
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("it responded with %s", resp.Status)
	}
	m.rejected.Store(false)
	body := buffers.Get().(*bytes.Buffer)
	defer buffers.Put(body)
	body.Reset()
	if _, err := body.ReadFrom(io.LimitReader(resp.Body, maxResponse)); err != nil {
		return nil, err
	}
	var all []container
	if err := json.Unmarshal(body.Bytes(), &all); err != nil {
		return nil, fmt.Errorf("it sent an invalid response: %w", err)
	}
	return all, nil
}
