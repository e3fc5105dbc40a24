package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
)

// The policies of a cluster before and after it gives users to stages.
var (
	sharedUserPolicy = admit.Policy{DefaultUser: "nobody"}
	stageUserPolicy  = admit.Policy{DefaultUser: "nobody", HasTokens: true, UserIDs: admit.IDRange{First: 70000, Last: 70003}}
)

// userWorld is a world that knows the users of its launches.
type userWorld struct {
	*world
	users *sync.Map // by job, of its last launch
}

func beginWithPolicy(t testing.TB, storage *memory.Storage, p admit.Policy) userWorld {
	w := userWorld{beginWithConfig(t, storage, core.Config{Policy: p}), new(sync.Map)}
	w.mesos.watch(func(c core.Call) {
		accept, _ := c.(core.Accept)
		for _, l := range accept.Launches {
			var d api.Definition
			_ = json.Unmarshal(l.Definition, &d) // or no user is as expected
			if d.User != nil {
				d.Spec.User += " " + d.User.Name
			}
			w.users.Store(d.Job, d.Spec.User)
		}
	})
	return w
}

func (w userWorld) withPolicy(p admit.Policy) userWorld {
	w.stop()
	return beginWithPolicy(w.TB, w.storage, p)
}

func userSpec(job, command, user string) string {
	return fmt.Sprintf(`{"job":%q,"kind":"service","command":%q,"user":%q,"resources":{"cpus":0.1,"memory":"16MiB"},`+
		`"ready":{"after":"1s"}}`, job, command, user)
}

func (w userWorld) awaitUser(job, want string) {
	w.Helper()
	w.eventually(job+" is launched as "+want, func() bool { user, _ := w.users.Load(job); return user == want })
}

// deploy deploys a service, and checks the user of its new task.
func (w userWorld) deploy(job, command, user, want string) {
	w.Helper()
	w.users.Delete(job)
	w.put(job, userSpec(job, command, user))
	w.awaitUser(job, want)
	w.eventually("the deploy ends", func() bool {
		j := read[api.Job](w.world, "/v1/jobs/"+job)
		return read[api.Deploy](w.world, fmt.Sprint("/v1/jobs/", job, "/deploys/", j.Deploy)).State == api.DeploySucceeded
	})
}

func (w userWorld) refusal(job, user string, status int) string {
	w.Helper()
	response := w.do(http.MethodPut, "/v1/jobs/"+job, userSpec(job, "./refused", user))
	response.problem(status)
	return response.body
}

func (w userWorld) sharesUser() bool {
	for _, a := range read[api.Summary](w.world, "/v1/summary").Attention {
		if a.Reason == api.AttentionUserShared {
			return true
		}
	}
	return false
}

func (w userWorld) switchUsers(stages string) response {
	return w.do(http.MethodPost, "/v1/unix-users/switch", `{"stages":[`+stages+`]}`)
}

func TestUnixUsers_EachStageGetsItsOwnForGood(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := beginWithPolicy(t, new(memory.Storage), stageUserPolicy)
		w.deploy("pay/prod/db", "./v1", "", "70000 pay-prod")
		w.deploy("pay/prod/app", "./v1", "", "70000 pay-prod")
		w.deploy("pay/devel/app", "./v1", "", "70001 pay-devel")
		w.do(http.MethodDelete, "/v1/jobs/pay/devel/app", "")

		w = w.withPolicy(stageUserPolicy)
		w.deploy("web/devel/app", "./v1", "", "70002 web-devel")
		w.deploy("pay/devel/other", "./v1", "", "70001 pay-devel")
		w.deploy("web/prod/app", "./v1", "", "70003 web-prod")
		require.False(t, w.sharesUser())
		require.Contains(t, w.refusal("crm/prod/app", "", http.StatusConflict),
			"no user ID from 70000 to 70003 is left for crm/prod: an operator extends jobs.user_ids")
	})
}

func TestUnixUsers_OthersNeedAGrant(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		p := stageUserPolicy
		p.UserGrants = []admit.UserRule{{Jobs: "pay/prod/*", Users: []string{"postgres"}}}
		w := beginWithPolicy(t, new(memory.Storage), p)
		w.deploy("pay/prod/db", "./v1", "postgres", "postgres")
		w.deploy("pay/prod/app", "./v1", "", "70000 pay-prod")
		for _, user := range []string{"postgres", "pay-prod", "nobody", "perigee"} {
			require.Contains(t, w.refusal("web/devel/app", user, http.StatusUnprocessableEntity),
				"ask an operator to add web/devel/*="+user+" to jobs.granted_users")
		}

		w.refusal("web/devel/app", "70000", http.StatusUnprocessableEntity)

		forImages := stageUserPolicy
		forImages.Users = []admit.UserRule{{Jobs: "crm/*/*", Users: []string{"2001:2001"}}}
		w = w.withPolicy(forImages)
		w.deploy("crm/prod/app", "./v1", "", "70001 crm-prod")

		p.HasTokens = false
		w.withPolicy(p).deploy("web/devel/app", "./v1", "postgres", "postgres")
	})
}

func TestUnixUsers_StageWithJobsKeepsItsUsersUntilItIsSwitched(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := beginWithPolicy(t, new(memory.Storage), sharedUserPolicy)
		w.deploy("pay/prod/app", "./v1", "", "nobody")
		w.deploy("web/prod/app", "./v1", "", "nobody")
		w.deploy("web/prod/proxy", "./v1", "www", "www")

		w = w.withPolicy(stageUserPolicy)
		require.True(t, w.sharesUser())
		w.deploy("pay/prod/app", "./hotfix", "", "nobody")
		w.deploy("pay/prod/new", "./v1", "", "nobody")
		w.deploy("web/prod/proxy", "./hotfix", "www", "www")
		w.refusal("pay/prod/app", "www", http.StatusUnprocessableEntity)
		w.deploy("pay/devel/app", "./v1", "", "70000 pay-devel")

		refused := w.switchUsers(`"pay/prod","web/prod"`)
		require.Contains(t, refused.problem(http.StatusConflict).Detail, "web/prod/proxy names the user www without a grant")
		require.True(t, w.sharesUser(), "no stage was switched")
		w.switchUsers(`"no/such"`).problem(http.StatusNotFound)
		w.switchUsers(`"pay"`).problem(http.StatusUnprocessableEntity)

		w.switchUsers(`"pay/prod"`)
		w.awaitUser("pay/prod/app", "70001 pay-prod")
		w.awaitUser("pay/prod/new", "70001 pay-prod")
		require.False(t, w.sharesUser())
		w.refusal("pay/prod/app", "nobody", http.StatusUnprocessableEntity)
	})
}

func TestUnixUsers_OneUserForAllTeamsMustBeChosen(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		p := admit.Policy{ExecutorUser: "mesos", HasTokens: true}
		w := beginWithPolicy(t, new(memory.Storage), p)
		w.deploy("pay/prod/app", "./v1", "", "")
		w.deploy("pay/devel/app", "./v1", "", "")
		require.Contains(t, w.refusal("web/prod/app", "", http.StatusConflict), "`defaults: {user: mesos}`")

		chosen := p
		chosen.DefaultUser = "mesos"
		w = w.withPolicy(chosen)
		w.deploy("web/prod/app", "./v1", "", "mesos")
		require.False(t, w.sharesUser())

		w = w.withPolicy(p)
		w.deploy("web/prod/app", "./hotfix", "", "")
		require.True(t, w.sharesUser())
	})
}
