package httpapi_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
)

// addAgents has Mesos list host-1 and further agents, and waits until readers see them.
func (w *world) addAgents(others ...placement.Agent) {
	w.Helper()
	first := placement.Agent{ID: "agent-1", Host: "host-1", URL: w.mesos.agent.URL, Active: true, Total: big,
		Attributes: placement.Attributes{{Name: "rack", Value: "r1"}}}
	w.deliver(core.Agents{Agents: append([]placement.Agent{first}, others...)})
	w.eventually("the agents are known", func() bool { return len(w.engine.View().Observed.Agents) == 1+len(others) })
}

// agentWith returns the agent with a number, and attributes in the form name=value.
func agentWith(number string, attributes ...string) placement.Agent {
	a := placement.Agent{ID: "agent-" + number, Host: "host-" + number, Active: true, Total: big}
	for _, text := range attributes {
		name, value, _ := strings.Cut(text, "=")
		a.Attributes = append(a.Attributes, placement.Attribute{Name: name, Value: value})
	}
	return a
}

func (w *world) dedicate(agents string, jobs ...string) *api.AgentsChanged {
	w.Helper()
	r := api.DedicateRequest{Agents: strings.Fields(agents), Jobs: jobs}
	changed, err := w.DedicateAgents(ctx, r, client.WriteOptions{})
	require.NoError(w, err)
	return changed
}

func (w *world) undedicate(agents string) *api.AgentsChanged {
	w.Helper()
	r := api.UndedicateRequest{Agents: strings.Fields(agents)}
	changed, err := w.UndedicateAgents(ctx, r, client.WriteOptions{})
	require.NoError(w, err)
	return changed
}

func TestDedicate_NamesIntrudersAndOverlaps(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.put("web/prod/hello", service)
		w.awaitRunning("web/prod/hello", 2)
		w.addAgents(agentWith("2", "rack=r2", "pool=ml"), agentWith("3", "rack=r2"))

		changed := w.dedicate("agent-1", "ml/*/*")
		require.Equal(t, []string{"host-1"}, changed.Hosts)
		require.Equal(t, "ml/*/* matches no job yet", changed.Warnings[0])
		require.Regexp(t, "^2 other tasks are there already, .*`perigee rebalance` or a drain", changed.Warnings[1])
		require.False(t, w.dedicate("hostname=host-1", "ml/*/*").Changed)
		agent := read[api.Agent](w, "/v1/agents/host-1")
		require.Equal(t, []string{"ml/*/*"}, agent.Dedications[0].Jobs)
		require.Len(t, agent.Intruders, 2)
		require.Equal(t, "moves with `perigee rebalance`, or with a drain", agent.Intruders[0].Leaves)

		require.Equal(t, []string{"host-1: the host's own dedication applies instead of rack=r1"},
			w.dedicate("rack=r1 rack=r2", "web/*/*").Warnings[:1])
		require.Contains(t, w.dedicate("pool=ml", "*/prod/*").Warnings[0], "host-2: a job can start there only if each")
		require.Contains(t, w.dedicate("pool=ml", "ml/*/*").Warnings[1], "host-2: no job can start there")
		require.Equal(t, []string{"no agent is called new yet", "no agent has pol=ml yet: did you mean pool=ml?"},
			w.dedicate("pol=ml host=new", "web/*/*").Warnings)
	})
}

func TestUndedicate_SaysWhatStaysDedicated(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.addAgents(agentWith("2", "rack=r2", "dedicated=Analytics/ml"), agentWith("3", "rack=r2"))
		w.dedicate("rack=r2 host=new", "web/*/*")
		all, err := w.Dedications(ctx)
		require.NoError(t, err)
		require.Len(t, all, 3)
		require.Equal(t, api.Dedication{
			Agents: "dedicated=Analytics/ml", Jobs: []string{"analytics/*/*"}, Hosts: []string{"host-2"},
		}, all[0])
		require.Equal(t, []string{"host-2", "host-3"}, all[2].Hosts)

		refusal := w.do("POST", "/v1/agents/undedicate", `{"agents":["host-3"]}`).problem(http.StatusConflict)
		require.Contains(t, refusal.Detail, "is dedicated through rack=r2")
		require.Equal(t, &api.AgentsChanged{Hosts: []string{"host-3"}, Changed: true,
			Warnings: []string{"host-2: still dedicated through dedicated=Analytics/ml"}}, w.undedicate("rack=r2"))
		require.False(t, w.undedicate("rack=r2").Changed)
		require.Equal(t, []string{"host-2"}, w.undedicate("dedicated=Analytics/ml").Hosts)

		const absent = `{"agents":["new"]}`
		for range 2 {
			response := w.do("POST", "/v1/agents/undedicate", absent, "Idempotency-Key: once")
			require.JSONEq(t, `{"hosts":["new"],"changed":true}`, response.body)
		}
		w.do("POST", "/v1/agents/undedicate", absent).problem(http.StatusNotFound)
		require.JSONEq(t, `{"items":[]}`, w.do("GET", "/v1/dedications", "").body)
	})
}

func TestUndedicate_NamesTheJobsThatLoseTheirAgents(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.addAgents()
		w.dedicate("rack=r1", "web/*/*")
		w.put("web/prod/hello", strings.Replace(service, "{", `{"dedicated":true,`, 1))
		w.awaitRunning("web/prod/hello", 2)
		require.Equal(t, []string{"no agent is left on which web/prod/hello could restart: " +
			"see `perigee status web/prod/hello`"}, w.undedicate("rack=r1").Warnings)
		problems := read[api.Job](w, "/v1/jobs/web/prod/hello").Attention
		require.Len(t, problems, 1)
		require.Equal(t, api.AttentionStranded, problems[0].Reason)

		w.dedicate("host-1", "web/*/*")
		require.Empty(t, read[api.Job](w, "/v1/jobs/web/prod/hello").Attention)
	})
}

func TestDedicate_BadInput(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.addAgents(agentWith("2"))
		refuse := func(agent, job, want string) {
			t.Helper()
			body := `{"agents":[` + agent + `],"jobs":[` + job + `]}`
			p := w.do("POST", "/v1/agents/dedicate", body).problem(http.StatusUnprocessableEntity)
			require.Contains(t, p.Errors[0].Message, want, body)
		}
		long := `"` + strings.Repeat("a", 600) + `/*/*"`
		for job, want := range map[string]string{
			``: "from 1 to 100", strings.Repeat(`"a/b/c",`, 100) + `"a/b/c"`: "from 1 to 100",
			`"ml"`: "ml/*/*", `"ml/[/*"`: "not complete", long: "longer than",
			`"ML/*/*"`: "can match no job", `"m_l/*/*"`: "can match no job", `"ml/[A-Z]/*"`: "can match no job",
			`"ml/*/* "`: "can match no job", `"-*/*/*"`: "can match no job",
		} {
			refuse(`"host-1"`, job, want)
		}
		for agent, want := range map[string]string{
			``: "is missing", `""`: "is no host", `"rack="`: "is no host", `"=r1"`: "is no host",
			`"rack != r1"`: "is no host", `"rack==r1"`: "is no host", `"host=a=b"`: "one host",
			`"rack=a\nb"`: "control character", long: "longer than",
		} {
			refuse(agent, `"ml/*/*"`, want)
		}
		p := w.do("POST", "/v1/agents/dedicate", `{"agents":["hots-1"],"jobs":["ml/*/*"]}`).problem(http.StatusNotFound)
		require.Regexp(t, `did you mean host-1\? .* name it as host=hots-1$`, p.Detail)
		require.JSONEq(t, `{"items":[]}`, w.do("GET", "/v1/dedications", "").body)
	})
}

func TestDedications_HideOtherTeamsJobs(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t, withAccess(httpapi.ReadsTeam))
		w.header = w.token("admin", "*")
		w.Client = w.clientWith(w.header)
		w.put("beta/prod/hello", service)
		w.awaitRunning("beta/prod/hello", 2)
		w.dedicate("host-1", "alpha/*/*", "alpha/devel/draft", "beta/prod/merger", "*/prod/logs")
		alpha := w.token("viewer", "alpha", "prod")
		for _, path := range []string{"/v1/dedications", "/v1/agents", "/v1/agents/host-1"} {
			body := w.do("GET", path, "", alpha).body
			require.Contains(t, body, `"jobs":["*/prod/logs","alpha/*/*"]`, path)
			require.NotContains(t, body, "beta", path)
		}
	})
}

func TestRebalance_BeginsOnlyIfAnIntruderCanMove(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.put("web/prod/hello", service)
		w.awaitDeployEnd("web/prod/hello", 1, api.DeploySucceeded)
		w.dedicate("host-1", "ml/*/*")
		rebalance := func() *api.Rebalanced {
			out, err := w.Rebalance(ctx, api.RebalanceRequest{}, client.WriteOptions{})
			require.NoError(t, err)
			require.Len(t, out.Moves, 2)
			return out
		}
		require.False(t, rebalance().Began, "there is no other agent")
		w.addAgents(agentWith("2"))
		require.True(t, rebalance().Began)
	})
}

func TestQueue_ModelsANewMachineOnASharedAgent(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		bubble.Advance(time.Second)
		w.addAgents(agentWith("2", "pool=ml"), agentWith("3"))
		w.dedicate("pool=ml host-3", "ml/*/*")
		w.put("ml/prod/serve", strings.Replace(service, `"kind"`, `"dedicated":true,"kind"`, 1))
		bubble.Advance(time.Second)
		for query, helped := range map[string]int{"": 0, "like=host-2": 2, "like=host-3": 0} {
			q := read[api.Queue](w, "/v1/queue?"+query)
			require.Equal(t, []int{2, helped}, []int{q.Tasks, q.Helped}, query)
		}
	})
}

// Observations are published only from time to time, but never after the end of a drain that they belong to.
func TestDrain_EndsTogetherWithWhatRemains(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		shared := agentWith("2")
		list := func() {
			w.deliver(core.ListingAgents{}, core.Agents{Agents: []placement.Agent{agentWith("1"), shared}})
		}
		list()
		bubble.Advance(time.Second)
		require.Nil(t, read[api.Agent](w, "/v1/agents/host-2").Others)
		require.Equal(t, http.StatusOK, w.do("POST", "/v1/agents/drain", `{"agents":["host-2"]}`).status)
		require.Nil(t, read[api.Agent](w, "/v1/agents/host-2").Hold.DrainedAt)

		shared.Neighbors.Used.CPUs = 3000
		list()
		agent := read[api.Agent](w, "/v1/agents/host-2")
		require.True(t, agent.IsDrained())
		require.Equal(t, "other frameworks have tasks that use 3 CPUs there", agent.Remains())
	})
}

func TestSummary_ReportsRefusedRoles(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		roles := placement.RolePolicy{Own: "perigee", Grants: []placement.RoleGrant{{Jobs: "edge/*/*", Role: "public"}}}
		w := beginWithConfig(t, new(memory.Storage), core.Config{Policy: admit.Policy{Roles: roles}})
		w.deliver(core.RolesUpdated{}) // Mesos has accepted none
		w.deliver(core.RolesUpdated{Roles: []string{"public"}, Refusal: "Not authorized to use role 'public'"})
		bubble.Advance(time.Second)
		problems := read[api.Summary](w, "/v1/summary").Attention
		require.Len(t, problems, 1)
		require.Equal(t, "Mesos roles", problems[0].Subject())
		require.Equal(t, "Mesos has not accepted the role public: Not authorized to use role 'public'",
			problems[0].Message)
		require.Contains(t, problems[0].Diagnosis.NextStep, "register_frameworks")

		w.deliver(core.RolesUpdated{Roles: []string{"public"}})
		bubble.Advance(time.Second)
		require.Empty(t, read[api.Summary](w, "/v1/summary").Attention)
	})
}
