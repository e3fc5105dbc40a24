package client

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/perigee-sched/perigee/internal/httpretry"
)

// SplitAddresses splits the URLs of several schedulers, which commas separate. A password may have commas too, so each
// URL after the first must have its scheme.
func SplitAddresses(list string) []string {
	var all []string
	for part := range strings.SplitSeq(list, ",") {
		next := strings.TrimSpace(part)
		if len(all) == 0 || strings.HasPrefix(next, "http://") || strings.HasPrefix(next, "https://") {
			all = append(all, next)
		} else {
			all[len(all)-1] += "," + part
		}
	}
	return all
}

// failover is a transport that sends the requests for the first of several schedulers to one that responds. It repeats
// only requests that were not sent. After other failures, the caller's own retry goes to the next scheduler.
type failover struct {
	next    http.RoundTripper
	bases   []*url.URL
	current atomic.Int32 // index in bases
}

// withFailover returns a copy of h that uses all of bases.
func withFailover(h *http.Client, bases []*url.URL) *http.Client {
	if len(bases) == 1 {
		return h
	}
	out := *h
	out.Transport = &failover{next: cmp.Or(h.Transport, http.DefaultTransport), bases: bases}
	return &out
}

func (f *failover) RoundTrip(r *http.Request) (*http.Response, error) {
	rest, isForCluster := strings.CutPrefix(r.URL.String(), f.bases[0].String()+"/")
	if !isForCluster { // after a redirect
		return f.next.RoundTrip(r)
	}
	for attempts := 1; ; attempts++ {
		i := f.current.Load()
		moved, err := moveRequest(r, f.bases[i].String()+"/"+rest, attempts > 1)
		if err != nil {
			return nil, err
		}
		resp, err := f.next.RoundTrip(moved)
		if err != nil || resp.StatusCode == http.StatusServiceUnavailable {
			f.current.CompareAndSwap(i, (i+1)%int32(len(f.bases)))
		}
		wasNotSent := err != nil && !httpretry.MayHaveBeenSent(err)
		canRepeat := r.Context().Err() == nil && (r.Body == nil || r.GetBody != nil)
		if !wasNotSent || !canRepeat || attempts == len(f.bases) {
			return resp, err
		}
	}
}

// moveRequest returns a copy of r for another address.
func moveRequest(r *http.Request, address string, isRepeated bool) (moved *http.Request, err error) {
	moved = r.Clone(r.Context())
	moved.Host = ""
	moved.URL, err = url.Parse(address)
	if err != nil {
		return nil, err
	}
	if isRepeated && r.GetBody != nil {
		moved.Body, err = r.GetBody()
	}
	return moved, err
}
