package ui_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProduction_IsConfirmedByTheSetting(t *testing.T) {
	t.Parallel()
	b := newSite(t, "hush", func(s *site) { s.config.Stages.Production = "live" }).browse()
	b.signIn("/ui/jobs")
	for job, want := range map[string]bool{"web/live/shop": true, "web/product/shop": false, "web/qa/prod": false} {
		for _, path := range []string{"/ui/jobs/" + job + "/do/remove", "/ui/jobs/do/pause?job=" + job} {
			require.Equal(t, want, strings.Contains(b.read(b.Get(host+path)).text, `name="confirm"`), path)
		}
	}
}
