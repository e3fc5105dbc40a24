package balancer

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/internal/cut"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxResponse bounds the size of a response, which includes the request.
const maxResponse = 4 << 20

// state is the state of a request, as named by the protocol.
type state string

const (
	unknown state = "UNKNOWN" // also used for unreadable responses
	waiting state = "WAITING"
	success state = "SUCCESS"
	failed  state = "FAILED"
)

func (s state) isFinal() bool {
	return s == success || s == failed || s == "CANCELED" || s == "INVALID_REQUEST_NOOP"
}

// alreadyQueued is Baragon's error for a repeated request that it has modified since receiving it: it sets noValidate
// in requests that only remove upstreams. The first request stands, and its state can be polled.
const alreadyQueued = "is already enqueued with different parameters"

// response is the load balancer's response to a call.
type response struct {
	state   state
	message string
	missing bool // the load balancer does not know the request
}

func (r response) String() string {
	if r.message == "" {
		return string(r.state)
	}
	return fmt.Sprintf("%s: %s", r.state, r.message)
}

// request is the body of a POST request.
type request struct {
	ID                 string     `json:"loadBalancerRequestId"`
	Service            service    `json:"loadBalancerService"`
	Add                []upstream `json:"addUpstreams"`
	Remove             []upstream `json:"removeUpstreams"`
	Replace            []upstream `json:"replaceUpstreams"` // always empty, since other schedulers may share the service
	Action             string     `json:"action"`
	NoDuplicates       bool       `json:"noDuplicateUpstreams"`
	NoValidate         bool       `json:"noValidate"`
	NoReload           bool       `json:"noReload"`
	UpstreamUpdateOnly bool       `json:"upstreamUpdateOnly"`
}

type service struct {
	ID              string         `json:"serviceId"`
	Template        string         `json:"templateName,omitempty"`
	Owners          []string       `json:"owners"`
	BasePath        string         `json:"serviceBasePath"`
	AdditionalPaths []string       `json:"additionalPaths"`
	Groups          []string       `json:"loadBalancerGroups"`
	Options         map[string]any `json:"options"`
	Domains         []string       `json:"domains"`
}

type upstream struct {
	Address string `json:"upstream"`
	Request string `json:"requestId"`
	Rack    string `json:"rackId,omitempty"`
	Group   string `json:"group,omitempty"`
}

// encodeRequest returns the body of a request. It must always be the same for the same request, because the
// load balancer rejects repeated requests that differ. Adding an upstream again changes nothing there
// if its requestId is the same.
func encodeRequest(c core.ChangeUpstreams) ([]byte, error) {
	list := func(all []*record.Upstream) []upstream {
		out := make([]upstream, len(all))
		for i, u := range all {
			out[i] = upstream{Address: u.Address, Request: u.Task, Rack: rackID(u.Rack), Group: u.Group}
		}
		return out
	}
	s := c.Service
	out := request{ID: c.Request, Action: "UPDATE", NoDuplicates: true, Add: list(slices.Concat(c.Add, c.Keep)),
		Remove: list(c.Remove), Replace: []upstream{},
		Service: service{ID: s.Service, Owners: append([]string{}, s.Owners...), BasePath: s.Path,
			AdditionalPaths: append([]string{}, s.Paths...),
			Groups:          s.Groups, Options: s.Options, Template: s.Template,
			Domains: append([]string{}, s.Domains...)}}
	if c.Delete {
		out.Action = "DELETE"
	}
	if out.Service.Options == nil {
		out.Service.Options = map[string]any{}
	}
	return json.Marshal(out)
}

// rackID returns a rack in the form that Baragon accepts: it becomes part of a znode's name.
func rackID(rack string) string {
	rack = strings.Map(func(r rune) rune {
		if r == '/' || r == '|' || unicode.IsSpace(r) || unicode.IsControl(r) {
			return '-'
		}
		return r
	}, rack)
	const limit = 100
	return cut.Head(rack, limit)
}

// call makes one HTTP call that creates, polls or cancels a request, depending on method.
func (r *Runner) call(ctx context.Context, method string, c core.ChangeUpstreams) response {
	select {
	case r.calls <- struct{}{}:
		defer func() { <-r.calls }()
	case <-ctx.Done():
		return response{state: unknown}
	}
	req, err := r.newRequest(ctx, method, c)
	if err != nil {
		return response{state: failed, message: err.Error()}
	}
	resp, err := r.client.Do(req)
	if err != nil {
		return response{state: unknown, message: describeError(err, callTimeout)}
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	if err != nil {
		return response{state: unknown, message: describeError(err, callTimeout)}
	}
	return parseResponse(method, resp.StatusCode, text)
}

func (r *Runner) newRequest(ctx context.Context, method string, c core.ChangeUpstreams) (*http.Request, error) {
	u, err := url.Parse(r.URL)
	if err != nil {
		return nil, errors.New("balancer.url is not a URL") // the URL may contain a secret
	}
	var body io.Reader
	if method == http.MethodPost {
		text, err := encodeRequest(c)
		if err != nil {
			return nil, fmt.Errorf("encode the request: %w", err)
		}
		body = bytes.NewReader(text)
	} else {
		u = u.JoinPath(c.Request)
	}
	req, err := http.NewRequestWithContext(ctx, method, u.String(), body)
	if err != nil {
		return nil, errors.New("balancer.url is not a URL")
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Accept", "application/json")
	req.Header.Set("User-Agent", "perigee")
	return req, nil
}

// parseResponse interprets a response according to the protocol: an error status means that a new request was
// rejected, but says nothing about the state of an earlier one.
func parseResponse(method string, status int, text []byte) response {
	if status < 200 || status > 299 {
		resp := response{
			state:   unknown,
			message: fmt.Sprintf("%d %s", status, cmp.Or(plain.OneLine(string(text), 200), http.StatusText(status))),
		}
		resp.missing = status == http.StatusNotFound && method != http.MethodPost
		if method == http.MethodPost && status != http.StatusGatewayTimeout {
			resp.state = failed
		}
		return resp
	}
	var body struct {
		State   state  `json:"loadBalancerState"`
		Message string `json:"message"`
	}
	if err := json.Unmarshal(text, &body); err != nil || body.State == "" {
		return response{state: unknown, message: fmt.Sprintf("it responded %d without a loadBalancerState", status)}
	}
	resp := response{state: state(plain.OneLine(string(body.State), 40)), message: plain.OneLine(body.Message, 200)}
	if method == http.MethodPost && resp.state == failed && strings.Contains(body.Message, alreadyQueued) {
		resp.state = waiting
	}
	return resp
}

// describeError describes a network error without the URL, which may contain a key.
func describeError(err error, limit time.Duration) string {
	var (
		netErr net.Error
		urlErr *url.Error
	)
	if errors.As(err, &netErr) && netErr.Timeout() {
		return fmt.Sprintf("no response within %s", limit)
	}
	if errors.As(err, &urlErr) {
		err = urlErr.Err
	}
	return err.Error()
}
