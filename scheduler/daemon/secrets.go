package daemon

import (
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/perigee-sched/perigee/internal/storelogin"
	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/verify/buckets"
)

// openKeys reads the keys of stored secrets. Without the key file, the scheduler still runs, but tasks that need
// secrets wait: they could not start under another scheduler either.
func (p *process) openKeys() {
	path := p.Config.Secrets.Key
	if path == "" {
		p.keys = func() *secrets.Keys { return new(secrets.Keys) }
		p.cachedKeys = p.keys
		return
	}
	file := &reloader[*secrets.Keys]{
		name: "secrets.key", paths: []string{path}, now: p.now, log: p.Log.With("part", "secrets"),
	}
	file.load = func() (*secrets.Keys, error) {
		next, err := secrets.Read(path)
		if err != nil && len(file.value.IDs()) == 0 {
			return nil, err
		} else if err != nil {
			file.value = new(secrets.Keys).Retain(file.value)
			return nil, fmt.Errorf("%w: put it back from a copy before this scheduler ends, "+
				"or stored secrets are lost; without a copy, make another key with `perigee secret key`, "+
				"and run `perigee secret reseal`", err)
		}
		return next.Retain(file.value), nil
	}
	file.value = secrets.Ephemeral()
	if err := file.read(); err != nil {
		p.Log.Error("the keys of stored secrets cannot be read: tasks that need stored secrets wait until they can",
			"setting", "secrets.key", "error", err)
	}
	p.keys, p.cachedKeys = file.latest, file.get
}

// logMissingKeys logs which keys the stored secrets need and this scheduler lacks.
func (p *process) logMissingKeys(v *engine.View) {
	available, missing := p.keys().IDs(), map[string]int{}
	v.AllSealed(func(_ string, sealed *record.Sealed) bool {
		if !slices.Contains(available, sealed.Key) {
			missing[sealed.Key]++
		}
		return true
	})
	for _, id := range slices.Sorted(maps.Keys(missing)) {
		p.Log.Error("stored secrets cannot be read: add their key to the file in secrets.key, from a copy; "+
			"without one, they are lost, and must be set again",
			"key", id, "values", missing[id])
	}
}

// storeClients returns a function that creates a job's HTTP client for artifact stores, with the logins of the job's
// team. It also reads buckets, so the URLs must have passed admission.
func (p *process) storeClients() func(job string) *http.Client {
	transport := p.egressTransport()
	return func(job string) *http.Client {
		login := func(host string) string { return p.teamLogin(job, host) }
		stores := buckets.Transport{Base: transport, Presign: p.presign}
		return &http.Client{Transport: storelogin.Transport{Base: stores, Login: login}}
	}
}

// teamLogin returns the login that a job's team has stored for a registry or a store of artifacts, "" if there is none.
func (p *process) teamLogin(job, host string) string {
	e := p.engineRef.Load()
	if e == nil {
		return ""
	}
	v := e.View()
	use, ok := core.SecretFinder(v.Secret).Login(job, host)
	if !ok {
		return ""
	}
	value, err := p.keys().Open(use.Key(), v.Sealed(use.Key()))
	if err != nil {
		p.Log.Error("a stored login cannot be read", "secret", use.Name, "host", host, "error", err)
	}
	return string(value)
}
