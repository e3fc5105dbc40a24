package daemon

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/freshness"
	"github.com/perigee-sched/perigee/scheduler/frontends/marathon"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

// withMarathonAPI serves Marathon's API next to Perigee's, if enabled.
func (p *process) withMarathonAPI(native http.Handler) (http.Handler, error) {
	c, a := p.Config.Marathon, p.Config.Access
	if !c.Enabled {
		return native, nil
	}
	upstream, err := MarathonUpstream(c.Merge)
	if err != nil {
		return nil, err
	}
	p.marathon = marathon.New(marathon.Options{
		API: native, Engine: p.engine, OwnerOf: c.Owners(), Upstream: upstream, Log: p.Log.With("part", "marathon"),
		Freshness:   func() freshness.Verdict { return p.api.Freshness() }, // p.api is set later
		ReadsByTeam: a.RequiresToken() && a.Reads != httpapi.ReadsOpen && a.Reads != httpapi.ReadsAuthenticated,
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path+"/", marathon.Root+"/") {
			p.marathon.ServeHTTP(w, r)
		} else {
			native.ServeHTTP(w, r)
		}
	}), nil
}

func (p *process) runMarathonAPI(ctx context.Context) error {
	if err := p.marathon.Register(p.api.Metrics); err != nil {
		return fmt.Errorf("register metrics: %w", err)
	}
	return p.marathon.Run(ctx)
}

// MarathonUpstream returns the old Marathon, or nil if none is configured.
func MarathonUpstream(c config.MarathonMerge) (*marathon.Upstream, error) {
	urls := strict.Split(c.URL)
	if len(urls) == 0 {
		return nil, nil
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	if c.CA != "" {
		pool, err := readCertPool("marathon.merge.ca", c.CA)
		if err != nil {
			return nil, err
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: pool}
	}
	return &marathon.Upstream{URLs: urls, TokenFile: c.TokenFile, Transport: transport}, nil
}
