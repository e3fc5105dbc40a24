package balancer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/core"
)

const (
	// listInterval is the time between two lists. Singularity removes instances that it does not know every ten
	// minutes.
	listInterval = 20 * time.Second
	// listTimeout is longer than callTimeout, since a list has all services.
	listTimeout = 10 * time.Second
	// maxListBytes bounds the size of a list: that of 10,000 services with ten instances each has about 20 MB.
	maxListBytes = 256 << 20
)

// These errors mean that the load balancer implements another call at the list's URL.
var (
	errNotAList    = errors.New("the response is not a list of services")
	errNoServiceID = errors.New("the response has a service without serviceId")
)

// listLoop periodically reports the load balancer's instances to core.
func (r *Runner) listLoop(ctx context.Context) {
	lastErr := ""
	for {
		if retry.Sleep(ctx, listInterval) != nil {
			return
		}
		if !r.Leads() || r.Deliver(ctx, core.ListingUpstreams{}) != nil {
			continue
		}
		list, err := r.list(ctx)
		if err == nil {
			err = r.Deliver(ctx, list)
		}
		if ctx.Err() != nil || !r.Leads() {
			continue
		}
		errText := ""
		if err != nil {
			errText = err.Error()
		}
		if errText != lastErr && errText != "" { // log only once, since some load balancers cannot list instances
			r.Log.Info("cannot see whether the load balancer loses instances", "error", errText)
		}
		lastErr = errText
	}
}

// unavailableError means that the load balancer has not delivered its list, but may do so later.
type unavailableError struct{ error }

// list reads the instances of all services. Baragon responds from memory, and needs no key for it.
func (r *Runner) list(ctx context.Context) (core.UpstreamsListed, error) {
	u, err := url.Parse(r.URL)
	if err != nil {
		return nil, errors.New("balancer.url is not a URL") // the URL may contain a secret
	}
	u = u.JoinPath("..", "state")
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return nil, errors.New("balancer.url is not a URL")
	}
	req.Header.Set("Accept", "application/json")
	req.Header.Set("User-Agent", "perigee")
	resp, err := (&http.Client{Transport: r.Transport}).Do(req)
	if err != nil {
		return nil, unavailableError{fmt.Errorf("GET %s: %s", u.Path, describeError(err, listTimeout))}
	}
	defer resp.Body.Close()
	if isTransient(resp.StatusCode) {
		return nil, unavailableError{fmt.Errorf("GET %s: %s", u.Path, resp.Status)}
	}
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("GET %s: %s", u.Path, resp.Status)
	}
	list, err := readList(io.LimitReader(resp.Body, maxListBytes))
	if errors.Is(err, errNotAList) || errors.Is(err, errNoServiceID) {
		return nil, fmt.Errorf("GET %s: %w", u.Path, err)
	}
	if err != nil {
		return nil, unavailableError{fmt.Errorf("GET %s: %w", u.Path, err)}
	}
	return list, nil
}

func isTransient(status int) bool {
	isServerError := status >= http.StatusInternalServerError && status != http.StatusNotImplemented
	return isServerError || status == http.StatusTooManyRequests || status == http.StatusRequestTimeout
}

// readList reads the services one by one, since there may be many of other schedulers.
func readList(body io.Reader) (core.UpstreamsListed, error) {
	in := json.NewDecoder(body)
	start, err := in.Token()
	isCutOff := err != nil && !errors.Is(err, io.EOF) && !errors.As(err, new(*json.SyntaxError))
	if isCutOff {
		return nil, fmt.Errorf("read its list of services: %w", err)
	}
	if start != json.Delim('[') {
		return nil, errNotAList
	}
	list := core.UpstreamsListed{}
	for in.More() {
		var s struct {
			Service struct {
				ID string `json:"serviceId"`
			} `json:"service"`
			Upstreams []struct {
				Address string `json:"upstream"`
				Group   string `json:"group"`
				Task    string `json:"requestId"`
			} `json:"upstreams"`
		}
		if err := in.Decode(&s); err != nil {
			return nil, fmt.Errorf("read its list of services: %w", err)
		}
		if s.Service.ID == "" {
			return nil, errNoServiceID
		}
		for _, u := range s.Upstreams {
			list[s.Service.ID] = append(list[s.Service.ID], core.ListedUpstream{
				Address: u.Address, Group: cmp.Or(u.Group, core.DefaultUpstreamGroup), Task: u.Task})
		}
	}
	if _, err := in.Token(); err != nil {
		return nil, fmt.Errorf("read its list of services: %w", err)
	}
	return list, nil
}
