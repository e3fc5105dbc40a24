package doctor_test

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strconv"
	"testing"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/master"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/devcluster"
)

// rolesProxy starts a proxy that adds quotas and reservations to a master's responses, since devcluster has neither.
func rolesProxy(t *testing.T, real, roles string, change func(*master.Response)) string {
	t.Helper()
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: real})
	proxy.FlushInterval = -1 // do not buffer events
	proxy.ModifyResponse = func(r *http.Response) error {
		if r.Request.URL.Path != "/api/v1" || r.StatusCode != http.StatusOK {
			return nil
		}
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return err
		}
		var resp master.Response
		if err := resp.Unmarshal(body); err != nil {
			return err
		}
		change(&resp)
		if body, err = resp.Marshal(); err != nil {
			return err
		}
		r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
		r.Header.Set("Content-Length", strconv.Itoa(len(body)))
		return nil
	}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/roles" && roles != "" {
			_, _ = io.WriteString(w, roles)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

// TestRun_OtherFrameworks checks the findings about resources that Perigee cannot get while another scheduler uses the
// same Mesos.
func TestRun_OtherFrameworks(t *testing.T) {
	t.Parallel()
	real := startMesos(t, devcluster.Options{})
	unchanged := func(*master.Response) {}
	for name, c := range map[string]struct {
		roles    string
		change   func(*master.Response)
		wantText string
	}{
		"alone": {"", unchanged,
			`ok roles: Perigee can get up to 8 CPUs, 16GiB memory of the agents' 8 CPUs, 16GiB memory\n`},
		"a shared role": {"", func(r *master.Response) {
			if f := r.GetFrameworks; f != nil {
				f.Frameworks = append(f.Frameworks, master.Response_GetFrameworks_Framework{Active: true,
					FrameworkInfo: mesos.FrameworkInfo{Name: "Singularity", User: "root", Roles: []string{"perigee"}}})
			}
		}, `warning roles: role perigee is also that of Singularity: .* → give Perigee a role of its own in mesos.role`},
		"reservations": {"", func(r *master.Response) {
			if r.GetAgents == nil {
				return
			}
			for i := range r.GetAgents.Agents[:1] {
				for j := range r.GetAgents.Agents[i].TotalResources {
					role := "aurora"
					r.GetAgents.Agents[i].TotalResources[j].Role = &role
				}
			}
			r.GetAgents.Agents = append(r.GetAgents.Agents, r.GetAgents.Agents[0])
		}, `warning roles: agents reserve most of what they have for other roles \(aurora\): Perigee can get at most 4 CPUs, 8GiB memory of the agents' 12 CPUs, 24GiB memory → reserve less for them`},
		"a guarantee": {
			`{"roles": [{"name": "aurora", "quota": {"guarantee": {"cpus": 1000000, "mem": 10}, "limit": {}, "consumed": {"cpus": 3, "mem": 64}}}]}`, unchanged,
			`warning roles: Mesos offers Perigee no CPUs: it keeps what is free for the quotas of aurora → lower these guarantees`},
		"a satisfied guarantee": {
			`{"roles": [{"name": "aurora", "quota": {"guarantee": {"cpus": 3}, "limit": {}, "consumed": {"cpus": 3}}}]}`, unchanged, `ok roles: `,
		},
		"the role's own limit": {
			`{"roles": [{"name": "perigee", "quota": {"guarantee": {}, "limit": {"cpus": 0}, "consumed": {}}}]}`,
			unchanged,
			`warning framework: the quota of role perigee is used up: no task can get more cpus → raise the quota of the role in Mesos`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newInstallation(t, rolesProxy(t, real, c.roles, c.change))
			p.options.Agents = false
			require.Regexp(t, c.wantText, p.report())
		})
	}
}

func TestRun_FurtherRoles(t *testing.T) {
	t.Parallel()
	p := newInstallation(t, startMesos(t, devcluster.Options{}))
	p.options.Agents = false
	p.settings["MESOS_ROLES"] = "edge/*/*=slave_public"
	require.Contains(t, p.report(), "ok framework: Mesos accepts role slave_public\n")
}
