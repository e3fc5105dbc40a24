package endpoints

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/httpretry"
	"github.com/perigee-sched/perigee/scheduler/discovery"
)

// Stream reads services and their changes from a scheduler.
type Stream struct {
	HTTP  *http.Client           // without a Timeout
	Base  string                 // http://HOST:PORT
	Token func() (string, error) // called for each connection, since a token may be renewed
	Agent string                 // User-Agent of the requests
}

// idleTimeout is how long a connection may be silent. The scheduler sends a heartbeat every 15 s.
const idleTimeout = 45 * time.Second

// Changes connects once and yields all selected services, followed by their changes. It ends with an error, which is an
// *api.Problem if the scheduler rejects the request.
func (s *Stream) Changes(ctx context.Context, selection discovery.Selection) iter.Seq2[*discovery.Change, error] {
	return func(yield func(*discovery.Change, error) bool) {
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		idleTimer := time.AfterFunc(idleTimeout, stop)
		defer idleTimer.Stop()
		body, err := s.open(ctx, selection)
		if err != nil {
			yield(nil, err)
			return
		}
		defer body.Close()
		for lines := bufio.NewReader(body); ; {
			line, err := lines.ReadString('\n')
			if err != nil {
				yield(nil, err)
				return
			}
			idleTimer.Reset(idleTimeout)
			data, ok := strings.CutPrefix(line, "data:")
			if !ok {
				continue
			}
			change := new(discovery.Change)
			if err := json.Unmarshal([]byte(data), change); err != nil {
				yield(nil, fmt.Errorf("read the scheduler's response: %w", err))
				return
			}
			if !yield(change, nil) {
				return
			}
		}
	}
}

func (s *Stream) open(ctx context.Context, selection discovery.Selection) (io.ReadCloser, error) {
	address := s.Base + "/v1/endpoints/watch?" + url.Values{"job": selection.Jobs, "label": selection.Labels}.Encode()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Accept", "text/event-stream")
	r.Header.Set(api.HeaderConsistent, "true")
	r.Header.Set("User-Agent", s.Agent)
	token, err := s.Token()
	if err != nil {
		return nil, &api.Problem{Status: http.StatusUnauthorized, Detail: err.Error()}
	}
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := httpretry.Read(s.HTTP, r, httpretry.Limits{})
	if err != nil {
		return nil, err
	}
	if resp.StatusCode == http.StatusOK {
		return resp.Body, nil
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	p := &api.Problem{Detail: fmt.Sprintf("%s returned %s", address, resp.Status)} // maybe by a proxy
	if strings.HasPrefix(resp.Header.Get("Content-Type"), "application/problem+json") {
		_ = json.Unmarshal(text, p)
	}
	p.Status = resp.StatusCode
	if p.Status == http.StatusNotFound {
		p.Detail = "the scheduler is older than this program, and cannot list services: upgrade it first"
	}
	return nil, p
}
