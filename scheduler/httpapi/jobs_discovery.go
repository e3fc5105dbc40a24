package httpapi

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/discovery"
	"github.com/perigee-sched/perigee/scheduler/discovery/directory"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// discoverer serves the endpoints of services to routers and monitoring.
type discoverer struct {
	s         *handlerDeps
	directory *directory.Directory

	mu        sync.Mutex
	responses map[string]*cachedResponse // by request
	size      int
}

// cachedResponse is reused until the services in it change.
type cachedResponse struct {
	etag  string
	plain []byte
	gzip  func() []byte
	size  int // approximate bytes, including its key
}

// maxResponseCacheBytes bounds the cache of responses, in bytes. Beyond it, the whole cache is cleared.
const maxResponseCacheBytes = 64 << 20

// cacheEntryOverhead estimates the memory of an entry apart from its key and body.
const cacheEntryOverhead = 256

func newDiscoverer(s *handlerDeps) *discoverer {
	return &discoverer{
		s: s, directory: directory.New(s.Scheduler.View, s.specs), responses: map[string]*cachedResponse{},
	}
}

// ServiceSelector holds the query parameters that select services.
type ServiceSelector struct {
	ReadParams
	Job   []string `query:"job,explode" maxItems:"100" doc:"Pattern of jobs, such as web/prod/*; may be repeated, and one must match. By default all services"`
	Label []string `query:"label,explode" maxItems:"100" doc:"Label as name or name=value; may be repeated, and all must match"`
}

func (in *ServiceSelector) selection() (discovery.Selection, error) {
	chosen := discovery.Selection{Jobs: in.Job, Labels: in.Label}
	if i, err := chosen.Check(); err != nil {
		return chosen, invalidInput("query.job", in.Job[i], "%v", err)
	}
	return chosen, nil
}

// selectServices returns the selected services of a view that the caller may see.
func (d *discoverer) selectServices(
	ctx context.Context, v *engine.View, selection discovery.Selection,
) []*directory.Listing {
	var selected []*directory.Listing
	sees := callerOf(ctx).sees
	for _, l := range d.directory.Services(v) {
		if l = l.Select(selection); l != nil && sees(l.Service.Job) {
			selected = append(selected, l)
		}
	}
	return selected
}

type listEndpointsInput struct {
	ServiceSelector
	Paging
}

func (d *discoverer) list(
	ctx context.Context, v *engine.View, in *listEndpointsInput,
) (*opResponse[api.Page[api.Endpoints]], error) {
	selected, err := in.selection()
	if err != nil {
		return nil, err
	}
	return page(in.Paging, func(from string, yield func(string, *directory.Listing) bool) {
		for _, l := range d.selectServices(ctx, v, selected) {
			if l.Service.Job >= from && !yield(l.Service.Job, l) {
				return
			}
		}
	}, func(l *directory.Listing) (api.Endpoints, bool) {
		return api.Endpoints{Job: l.Service.Job, Index: v.Index, Endpoints: l.Service.Endpoints()}, true
	})
}

// minWatchInterval is the shortest interval between two scans of all services in a cluster that changes constantly. In
// a quiet cluster, changes are reported immediately.
const minWatchInterval = 500 * time.Millisecond

// watch streams all selected services, and then each service that is changed, added or removed.
func (d *discoverer) watch(ctx context.Context, v *engine.View, in *ServiceSelector) (*huma.StreamResponse, error) {
	selection, err := in.selection()
	if err != nil {
		return nil, err
	}
	next := d.directory.Follow(selection, callerOf(ctx).sees)
	t := &watchStream{s: d.s, kind: "endpoints", minInterval: minWatchInterval}
	t.poll = func(v *engine.View) watchEvent {
		if change := next(v); change != nil {
			return watchEvent{event: "services", state: change}
		}
		return watchEvent{}
	}
	return t.startAt(v), nil
}

// formatInput is the input of operations that respond in a third-party format.
type formatInput struct {
	ServiceSelector
	Port        string `query:"port" maxLength:"63" doc:"Name of the port to list"`
	IfNoneMatch string `header:"If-None-Match" doc:"Return 304 if the response still has this ETag"`
	Accepts     string `header:"Accept-Encoding" doc:"The response is compressed if this includes gzip"`
}

// format encodes services; if port is not "", only that port.
type format func(services []*discovery.Service, port string) ([]byte, error)

// formatHandler returns a handler for a third-party format. It builds a response only when its content has changed, not
// for each client.
func (d *discoverer) formatHandler(
	name string, format format,
) func(context.Context, *engine.View, *formatInput) (*huma.StreamResponse, error) {
	return func(ctx context.Context, v *engine.View, in *formatInput) (*huma.StreamResponse, error) {
		selection, err := in.selection()
		if err != nil {
			return nil, err
		}
		listings := d.selectServices(ctx, v, selection)
		etag := etagOf(name, in.Port, listings)
		return stream(func(_ context.Context, w *responseWriter) {
			w.Header().Set("ETag", etag)
			w.Header().Set("Vary", "Accept-Encoding, Authorization")
			w.Header().Set("Cache-Control", "no-cache") // clients revalidate each time with the ETag
			if slices.Contains(strings.FieldsFunc(in.IfNoneMatch, func(r rune) bool { return r == ',' || r == ' ' }),
				etag) {
				w.WriteHeader(http.StatusNotModified)
				return
			}
			m, err := d.response(fmt.Sprintf("%s %q %q %q", name, in.Port, in.Job, in.Label), etag,
				func() ([]byte, error) {
					services := make([]*discovery.Service, len(listings))
					for i, l := range listings {
						services[i] = l.Service
					}
					return format(services, in.Port)
				})
			if err != nil {
				problemOf(err).write(w)
				return
			}
			m.write(w, in.Accepts)
		}), nil
	}
}

// etagOf returns the ETag of a response. It is the same on all schedulers.
func etagOf(format, port string, listings []*directory.Listing) string {
	sum := sha256.New()
	fmt.Fprintf(sum, "%s %s\n", format, port)
	for _, l := range listings {
		sum.Write(l.Digest[:])
	}
	return `W/"` + base64.RawURLEncoding.EncodeToString(sum.Sum(nil)[:12]) + `"` // weak: also for compressed responses
}

// response returns the response with the given ETag, from the cache if possible.
func (d *discoverer) response(key, etag string, format func() ([]byte, error)) (*cachedResponse, error) {
	d.mu.Lock()
	last := d.responses[key]
	d.mu.Unlock()
	if last != nil && last.etag == etag {
		return last, nil
	}
	text, err := format()
	if err != nil {
		return nil, err
	}
	m := &cachedResponse{etag: etag, plain: text, gzip: sync.OnceValue(func() []byte { return gzipBytes(text) })}
	m.size = len(key) + len(text) + cacheEntryOverhead
	d.mu.Lock()
	defer d.mu.Unlock()
	if last = d.responses[key]; last != nil {
		d.size -= last.size
	}
	if d.size+m.size > maxResponseCacheBytes {
		clear(d.responses)
		d.size = 0
	}
	d.responses[key] = m
	d.size += m.size
	return m, nil
}

func (m *cachedResponse) write(w *responseWriter, accepts string) {
	text := m.plain
	w.Header().Set("Content-Type", "application/json")
	if acceptsGzip(accepts) {
		text = m.gzip()
		w.Header().Set("Content-Encoding", "gzip")
	}
	w.Header().Set("Content-Length", strconv.Itoa(len(text)))
	_, _ = w.Write(text) // the client is gone
}

func acceptsGzip(accepts string) bool {
	for coding := range strings.SplitSeq(accepts, ",") {
		name, quality, _ := strings.Cut(strings.ReplaceAll(coding, " ", ""), ";")
		if strings.EqualFold(name, "gzip") {
			return strings.Trim(quality, "q=0.") != "" || quality == ""
		}
	}
	return false
}

func gzipBytes(text []byte) []byte {
	var out bytes.Buffer
	z, _ := gzip.NewWriterLevel(&out, gzip.BestSpeed) // the level is valid
	_, _ = z.Write(text)                              // writes to memory
	_ = z.Close()
	return out.Bytes()
}
