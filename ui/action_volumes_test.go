package ui_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestReattach_RestsOnTheVolumeThatItReplaces(t *testing.T) {
	t.Parallel()
	old := api.PersistentVolume{ID: "v-old", Job: "web/devel/db", Abandoned: true, Actions: api.Actions{"reattach-volume"}}
	text := renderOver(t, "/ui/volumes/do/reattach?volume=v-old", map[string]any{
		"/v1/volumes/v-old": old,
		"/v1/volumes": api.Page[api.PersistentVolume]{Items: []api.PersistentVolume{
			old, {ID: "v-current"}, {ID: "v-earlier", Abandoned: true}, {ID: "v-neighbor", Instance: 1},
		}},
	})
	require.Regexp(t, `(?s)class="basis".*Replaces.*v-current`, text)
	require.NotRegexp(t, "v-earlier|v-neighbor", text)
}
