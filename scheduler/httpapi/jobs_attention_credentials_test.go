package httpapi_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
)

var (
	credentialsRaised   = []string{"attention.raised credentials_failing"}
	credentialsResolved = []string{"attention.resolved credentials_failing"}
)

func TestAttention_WaitForSecrets(t *testing.T) { bubble.Run(t, testAttention_WaitForSecrets) }
func testAttention_WaitForSecrets(t *testing.T) {
	const job = "web/prod/shop"
	w := begin(t)
	w.put(job, `{"kind":"service","command":"./slow","resources":{"cpus":0.1,"memory":"64MiB"}}`)
	require.Empty(t, w.reportAttention(0))
	update := w.mesos.update(w.someTask(job), core.MesosStarting, &api.Report{Phase: api.PhaseFetch})
	update.UUID, update.Message = []byte("waits"), "waits for its secrets: unknown authority"
	w.deliver(update)
	require.Empty(t, w.reportAttention(time.Minute))
	require.Equal(t, credentialsRaised, w.reportAttention(2*time.Minute))
	require.Contains(t, w.attention(job)[0].Message, update.Message)
}

func TestAttention_TokensNotRenewed(t *testing.T) { bubble.Run(t, testAttention_TokensNotRenewed) }
func testAttention_TokensNotRenewed(t *testing.T) {
	w := beginIdentity(t)
	for range 3 {
		w.tokens(w.proof(w.task))
		require.Empty(t, w.reportAttention(15*time.Minute))
	}
	require.Equal(t, credentialsRaised, w.reportAttention(20*time.Minute))
	require.Contains(t, w.must("GET", "/v1/jobs/"+robot, "", w.admin).body, "no longer renews its identity tokens")
	w.tokens(w.proof(w.task))
	require.Equal(t, credentialsResolved, w.reportAttention(2*time.Minute))
}

func TestAttention_LostAPIURL(t *testing.T) {
	for name, isRecorded := range map[string]bool{"launched by this version": true, "by an earlier one": false} {
		bubble.RunSubtest(t, name, func(t *testing.T) {
			w := beginIdentity(t)
			w.options.Issuer.APIURL = "https://old.invalid"
			if isRecorded {
				first := fmt.Sprintf(`{"task": %q, "key": %q}`, w.task, w.proof(w.task))
				w.must("POST", api.IdentityTokensPath, first, w.admin)
			} else {
				require.Empty(t, w.reportAttention(time.Minute))
			}
			w.options.Issuer.APIURL = "https://new.invalid"
			require.Empty(t, w.reportAttention(4*time.Minute), "its scheduler may be rebooting")
			require.Equal(t, credentialsRaised, w.reportAttention(6*time.Minute))
			require.Regexp(t, "PERIGEE_API set to https://old.invalid.*perigee bounce "+robot,
				w.must("GET", "/v1/jobs/"+robot, "", w.admin).body)
			require.Empty(t, w.reportAttention(2*time.Minute), "the next leader keeps the problem")
			w.options.Issuer.APIURL = "https://old.invalid"
			require.Equal(t, credentialsResolved, w.reportAttention(2*time.Minute))
		})
	}
}
