package match_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/perigee-sched/perigee/internal/match"
)

func TestJob(t *testing.T) {
	t.Parallel()
	const job = "web/prod/shop-api"
	for filter, want := range map[string]bool{
		"": true, " ": true, "shop": true, "SHOP ": true, "web": true, "prod/shop": true, "eb/prod/": true,
		job: true, " Web/Prod/Shop-API ": true,
		"web/prod/*": true, "*/*/shop-api": true, "web/*": true, "prod/sh*": true, "shop*": true, "s?op-[ab]pi": true,
		"cart": false, "web/prod/shop": false, "eb/prod/shop-api": false, "*/*/shop": false, "hop*": false, "[": false,
	} {
		assert.Equal(t, want, match.Job(filter, job), "%q", filter)
		if want {
			assert.True(t, strings.HasPrefix(job, match.JobPrefix(filter)), "the prefix of %q", filter)
		}
	}
	assert.False(t, match.Job("*", ""), "an event without a job")
}

func TestJobName_IgnoresTeamAndStageWithoutASlash(t *testing.T) {
	t.Parallel()
	for filter, want := range map[string]bool{"Shop ": true, "web/prod/shop": true, "web": false, "pro*": false} {
		assert.Equal(t, want, match.JobName(filter, "web/prod/shop"), "%q", filter)
	}
}

func TestText_TakesWildcardsLiterallyToo(t *testing.T) {
	t.Parallel()
	assert.True(t, match.Text("renovate[bot]", "Renovate[bot] (t1)"))
	assert.True(t, match.Text("ann*", "Ann (t1)"))
	assert.False(t, match.Text("bob", "Ann (t1)"))
}

func TestCheck(t *testing.T) {
	t.Parallel()
	assert.NoError(t, match.Check("web/*"))
	assert.ErrorContains(t, match.Check("web/["), "is not a pattern")
}
