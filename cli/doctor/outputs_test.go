package doctor_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/cli/doctor"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/s3test"
	"github.com/perigee-sched/perigee/internal/testport"
)

func TestOutputs(t *testing.T) {
	t.Parallel()
	server := s3test.Start(t)
	for name, test := range map[string]struct {
		change        func(*config.Outputs)
		status        doctor.Status
		says, advises string
	}{
		"good":        {func(*config.Outputs) {}, doctor.OK, "can be written and read", ""},
		"no bucket":   {func(c *config.Outputs) { c.URL = "s3://nowhere" }, doctor.Failed, "NoSuchBucket", "create the bucket"},
		"unreachable": {func(c *config.Outputs) { c.Endpoint = "http://" + testport.Closed(t) }, doctor.Failed, "connection refused", "outputs.endpoint"},
		"no file":     {func(c *config.Outputs) { c.Credentials += "x" }, doctor.Failed, "no such file", "must be able to read it"},
	} {
		t.Run(name, func(t *testing.T) {
			c, _, err := config.LoadServer("", []string{"PERIGEE_ACCESS_MODE=open"}, nil)
			require.NoError(t, err)
			c.Outputs.URL, c.Outputs.Endpoint, c.Outputs.Credentials = "s3://"+s3test.Bucket, server.URL, server.Credentials
			test.change(&c.Outputs)
			found := doctor.CheckOutputs(t.Context(), c)
			require.Len(t, found, 1)
			require.Equal(t, test.status, found[0].Status, found)
			require.Contains(t, found[0].Message, test.says)
			require.Contains(t, found[0].Advice, test.advises)
		})
	}
}
