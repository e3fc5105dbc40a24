package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
)

const secretRollback = "/v1/secrets/web/db/rollback"

// valuesOf returns the stored secrets that a task gets.
func (w *world) valuesOf(task string) map[string]string {
	w.Helper()
	a := w.requestSecrets(task, w.options.Keys().Proof(core.TaskKey(w.engine.View().Cluster(), task)))
	require.Equal(w, http.StatusOK, a.status, a.body)
	var got api.TaskSecrets
	require.NoError(w, json.Unmarshal([]byte(a.body), &got))
	values := map[string]string{}
	for name, value := range got.Values {
		values[name] = string(value)
	}
	return values
}

func (w *world) rollBackSecret(body string, headers ...string) (out api.WrittenSecret) {
	w.Helper()
	a := w.do("POST", secretRollback, body, headers...)
	require.Equal(w, http.StatusOK, a.status, a.body)
	require.NotRegexp(w, "right|wrong", a.body)
	require.NoError(w, json.Unmarshal([]byte(a.body), &out))
	return out
}

func beginWithMistypedSecret(t *testing.T) *world {
	w := begin(t, withSecretKeys)
	w.setSecret("web/db", `{"fields":{"user":"shop","password":"right"}}`)
	w.setSecret("web/db", `{"fields":{"user":"shop","password":"wrong","note":"x"}}`)
	return w
}

func TestSecretRollback_GivesRunsTheEarlierValueAndDoesNotToggle(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := beginWithMistypedSecret(t)
		w.put("web/prod/report", `{"kind":"batch","secrets":{"PW":"db#password"},`+work+`}`)
		written := w.rollBackSecret("")
		require.Equal(t, "web/prod/report", written.Users[0].Job)
		written.Users = nil
		require.Equal(t, api.WrittenSecret{Name: "web/db", Version: 3, Changed: true, Restores: 1}, written)

		for _, body := range []string{"", `{"to":1}`} {
			require.Equal(t, api.WrittenSecret{Name: "web/db", Version: 3, Restores: 1}, w.rollBackSecret(body))
		}
		bubble.Advance(time.Hour + time.Minute)
		require.Contains(t, w.do("POST", secretRollback, "").problem(http.StatusConflict).Detail, "--to VERSION")

		newest := read[api.StoredSecret](w, "/v1/secrets/web/db").Versions[0]
		require.Equal(t, []string{"password", "user"}, newest.Fields)
		require.Equal(t, []string{"password"}, newest.Changed)
		require.EqualValues(t, 1, newest.Restores)
		w.do("POST", "/v1/jobs/web/prod/report/runs", `{"runs":[{}]}`)
		task := w.awaitRunning("web/prod/report", 1)[0].ID
		require.Equal(t, "right", w.valuesOf(task)["PW"])

		require.EqualValues(t, 4, w.rollBackSecret(`{"to":2}`).Version)
		require.Equal(t, "wrong", w.valuesOf(task)["PW"])
	})
}

func TestSecretRollback_DeploysOnlyTheUsersOfChangedFields(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := beginWithMistypedSecret(t)
		for _, field := range []string{"user", "password"} {
			w.put("web/prod/"+field, `{"kind":"service","secrets":{"V":{"from":"db#`+field+`","on_change":"deploy"}},`+
				work+`}`)
			w.awaitDeployEnd("web/prod/"+field, 1, api.DeploySucceeded)
		}
		w.rollBackSecret("")
		w.awaitDeployEnd("web/prod/password", 2, api.DeploySucceeded)
		bubble.Advance(time.Minute)
		require.Equal(t, "right", w.valuesOf(w.awaitRunning("web/prod/password", 1)[0].ID)["V"])
		w.do("GET", "/v1/jobs/web/prod/user/deploys/2", "").problem(http.StatusNotFound)
	})
}

func TestSecretRollback_IsIdempotentAndAudited(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := beginWithMistypedSecret(t)
		const key = "Idempotency-Key: undo-1"
		first := w.rollBackSecret("", key)
		w.setSecret("web/db", `{"fields":{"password":"rotated"}}`)
		require.Equal(t, first, w.rollBackSecret("", key))
		require.EqualValues(t, 4, read[api.StoredSecret](w, "/v1/secrets/web/db").Versions[0].Version)

		audit := w.do("GET", "/v1/audit", "").body
		require.Contains(t, audit, `"roll-back-secret"`)
		require.NotRegexp(t, "right|wrong", audit)
	})
}

func TestSecretRollback_RefusesWhatItCannotDo(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t, withSecretKeys)
		refusal := func(body string, status int) string { return w.do("POST", secretRollback, body).problem(status).Detail }
		refusal("", http.StatusNotFound)
		w.setSecret("web/db", `{"fields":{"user":"shop"}}`)
		require.Contains(t, refusal("", http.StatusConflict), "has no earlier version")

		w.setSecret("web/db", `{"fields":{"password":"0"}}`)
		w.put("web/prod/report", `{"kind":"batch","secrets":{"PW":"db#password"},`+work+`}`)
		require.Contains(t, refusal("", http.StatusConflict), "web/prod/report uses the field password")
		require.EqualValues(t, 3, w.rollBackSecret(`{"force":true}`).Version)

		for i := range 8 {
			w.setSecret("web/db", fmt.Sprintf(`{"fields":{"password":"%d"}}`, i+1))
		}
		require.Contains(t, refusal(`{"to":1}`, http.StatusNotFound), "choose one of 2, 3, 4, 5, 6, 7, 8, 9, 10, 11")
		require.EqualValues(t, 12, w.rollBackSecret(`{"to":2}`).Version)
	})
}

func TestBefore_GetsTheSecretsOfItsDeploy(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const job, migration = "web/prod/site", "web/prod/site--before"
		w := begin(t, withSecretKeys)
		deploy := func(number uint32) (values map[string]string) {
			w.put(job, fmt.Sprintf(`{"kind":"service","env":{"BUILD":"%d"},"update":{"before":"./migrate"},`+
				`"secrets":{"URL":{"from":"db#url","on_change":"deploy"},"LATEST":"db#url"},`+work+`}`, number))
			task := w.awaitRunning(migration, 1)[0].ID
			values = w.valuesOf(task)
			w.end(task, 0)
			w.awaitDeployEnd(job, number, api.DeploySucceeded)
			bubble.Advance(time.Minute)
			return values
		}
		w.setSecret("web/db", `{"fields":{"url":"right"}}`)
		deploy(1)
		w.setSecret("web/db", `{"fields":{"url":"wrong"}}`)
		w.awaitDeployEnd(job, 2, api.DeploySucceeded)
		w.do("POST", "/v1/jobs/"+job+"/rollback", `{"to":1}`)
		w.awaitDeployEnd(job, 3, api.DeploySucceeded)

		want := map[string]string{"URL": "right", "LATEST": "wrong"}
		require.Equal(t, want, deploy(4))
		require.Equal(t, want, w.valuesOf(w.awaitRunning(job, 1)[0].ID))
	})
}
