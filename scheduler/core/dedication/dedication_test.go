package dedication

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestOf(t *testing.T) {
	stored := map[string]*record.Dedication{
		"special":        {Jobs: []string{"shop/prod/db"}},
		"rack=r1":        {Jobs: []string{"*/prod/*"}},
		"dedicated=none": {},
		"dedicated=old":  {Jobs: []string{"shop/*/*"}},
	}
	for selector, d := range stored {
		d.Selector = selector
	}
	jobs := []string{"shop/prod/db", "shop/prod/db--before", "db-team/prod/redis", "db-team/devel/redis"}
	for name, test := range map[string]struct {
		host       string
		attributes map[string]string
		admitted   []string
	}{
		"open":                  {"h", map[string]string{"rack": "r2"}, jobs},
		"by attribute":          {"h", map[string]string{"rack": "r1"}, jobs[:3]},
		"host wins":             {"special", map[string]string{"dedicated": "db_team"}, jobs[:2]},
		"Aurora's role":         {"h", map[string]string{"dedicated": "db_team/redis"}, jobs[2:]},
		"any role":              {"h", map[string]string{"dedicated": "*/redis"}, jobs},
		"several values":        {"h", map[string]string{"dedicated": "{shop/a, DbTeam}"}, jobs},
		"no team":               {"h", map[string]string{"dedicated": ""}, nil},
		"each must admit":       {"h", map[string]string{"rack": "r1", "dedicated": "db_team"}, jobs[2:3]},
		"default is replaced":   {"h", map[string]string{"dedicated": "old"}, jobs[:2]},
		"default is turned off": {"h", map[string]string{"dedicated": "none"}, jobs},
	} {
		set := Of(func(s string) *record.Dedication { return stored[s] }, test.host, maps.All(test.attributes))
		var admitted []string
		for _, job := range jobs {
			if set.Admits(job) {
				admitted = append(admitted, job)
			}
		}
		require.Equal(t, test.admitted, admitted, name)
	}
}

func TestAdmits_RepeatedAttributeGivesAlternatives(t *testing.T) {
	set := Set{Default("shop"), Default("analytics/ml")}
	require.True(t, set.Admits("shop/prod/web"))
	require.True(t, set.Admits("analytics/prod/model"))
	require.False(t, set.Admits("ops/prod/logs"))
}
