package libprocess_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/libprocess"
)

// The bodies are those of Mesos 1.4 to 1.12.
func TestParseRejection(t *testing.T) {
	const tooOld = "its version of Mesos does not know the call: upgrade Mesos there"
	for _, c := range []struct {
		status                    int
		authorization, body, want string
	}{
		{401, "", "", "it requires credentials: set mesos.principal and mesos.secret"},
		{401, "Basic eDp5", "", "it does not accept the scheduler's credentials: " +
			"correct mesos.principal and mesos.secret, or add them to --http_credentials of agents and " +
			"--credentials of masters"},
		{403, "Basic eDp5", "", "its --acls forbid it: allow view_flags for mesos.principal"},
		{400, "", "Failed to validate agent::Call: Expecting 'type' to be present", tooOld},
		{400, "", "Failed to validate master::Call: Expecting 'type' to be present", tooOld},
		{400, "", "Failed to validate scheduler::Call: Expecting 'type' to be present\n", tooOld},
		{400, "", "Failed to convert JSON into Call protobuf: Failed to find enum for 'DRAIN_AGENT'", tooOld},
		{501, "", "", tooOld},
		{400, "", "Failed to validate agent::Call: Expecting 'launch_container' to be present", ""},
		{503, "", "Agent has not finished recovery", ""},
		{200, "", "Failed to find enum for", ""},
	} {
		resp := &http.Response{
			StatusCode: c.status, Request: &http.Request{Header: http.Header{"Authorization": {c.authorization}}},
		}
		if r := libprocess.ParseRejection(resp, c.body, "view_flags"); c.want == "" {
			require.Nil(t, r, "%+v", c)
		} else {
			require.EqualError(t, r, c.want)
		}
	}
}
