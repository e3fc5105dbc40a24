package marathon

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/migrate"
)

// onlyJob imports definitions, and returns the job and the notes that need attention.
func onlyJob(t *testing.T, text string) (j *migrate.Job, issues string) {
	t.Helper()
	jobs, err := tryImport(text)
	require.NoError(t, err)
	require.Len(t, jobs, 1)
	for _, n := range jobs[0].Notes {
		if n.NeedsAttention() {
			issues += n.Subject + ": " + n.Detail + "\n"
		}
	}
	return jobs[0], issues
}

func TestNamedNetworks(t *testing.T) {
	t.Parallel()
	const networks = `"networks": [{"mode": "container", "name": "dcos"}]`
	for _, text := range []string{
		`{"id": "a", "container": {"docker": {"image": "i"}}, ` + networks + `}`,
		`{"id": "a", "container": {"docker": {"image": "i", "network": "USER"}}, "ipAddress": {"networkName": "dcos"}}`,
		`{"id": "a", "containers": [{"name": "c", "image": {"id": "i"}}], ` + networks + `}`,
		`{"id": "a", "run": {"docker": {"image": "i"}, ` + networks + `}}`,
		`{"name": "a", "container": {"type": "MESOS", "image": "i", "networkInfos": [{"name": "dcos"}]}}`,
	} {
		j, issues := onlyJob(t, text)
		require.Equal(t, "dcos", j.Spec.NetworkName, text)
		require.Contains(t, issues, "`shop=dcos` to `images.networks`")
		require.Empty(t, j.Spec.WithDefaults().Validate())
	}
}

func TestHostNames(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]string{
		"db.marathon.mesos:5432":                 "db.marathon.mesos outlasts the move",
		"_db._tcp.marathon.slave.mesos.":         "marathon.slave.mesos outlasts the move",
		"http://db.marathon-user.mesos/":         "`marathon.dns.framework`",
		"marathon.mesos":                         "is Marathon itself",
		"db.marathon.l4lb.thisdcos.directory:80": "is a name of DC/OS",
		"leader.mesos:5050 org.apache.mesos.Log": "^$",
	} {
		_, issues := onlyJob(t, fmt.Sprintf(`{"id": "a", "cmd": "c", "env": {"A": %q}}`, value))
		require.Regexp(t, want, issues, value)
	}
}

func TestChronos_SlowChildNeedsADecision(t *testing.T) {
	t.Parallel()
	for concurrent, want := range map[bool]string{false: "makes the whole workflow skip runs", true: "may overlap"} {
		_, issues := onlyJob(t, fmt.Sprintf(`[{"name": "child", "command": "c", "parents": ["parent"]},
			{"name": "parent", "command": "c", "schedule": "R/2020-01-01T00:00Z/PT1M", "concurrent": %t}]`, concurrent))
		require.Contains(t, issues, want)
	}
}

func TestChronos_ReadsYAMLAndTimesWithoutDates(t *testing.T) {
	t.Parallel()
	doc, err := parse("job.yaml", []byte("\ufeff---\r\nname: a\r\ncommand: c\r\nschedule: R/T05:50Z/PT24H\r\n"))
	require.NoError(t, err)
	jobs, _, err := Translate([]Document{doc}, options)
	require.NoError(t, err)
	require.Equal(t, "50 5 * * *", jobs[0].Spec.Schedule.Cron)

	doc, err = parse("job.yml", []byte("name: a\ncommand: c\nmem: lots\n"))
	require.NoError(t, err)
	_, _, err = Translate([]Document{doc}, options)
	require.ErrorContains(t, err, "job.yml: mem")
}
