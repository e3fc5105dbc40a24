package api

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// workflowOf decodes a workflow whose tasks are written as NAME FIELDS, with the fields as JSON.
func workflowOf(tasks ...string) (*Spec, error) {
	var objects []string
	for _, task := range tasks {
		name, fields, hasFields := strings.Cut(task, " ")
		if hasFields {
			fields += ","
		}
		objects = append(objects, fmt.Sprintf(`%q:{%s"command":"x","resources":{"cpus":1,"memory":"1GiB"}}`, name, fields))
	}
	return DecodeSpec([]byte(`{"job":"data/prod/etl","kind":"workflow","tasks":{` + strings.Join(objects, ",") + `}}`))
}

func TestTeardown_WaitsForUsersAndInnerTeardowns(t *testing.T) {
	t.Parallel()
	s, err := workflowOf("network", `cluster "needs":["network"]`, `query "needs":["cluster"]`, "unrelated",
		`drop-cluster "undoes":["cluster"]`, `drop-network "undoes":["network"]`, `report "needs":["drop-cluster"]`)
	require.NoError(t, err)
	upstreams := s.TaskUpstreams()
	require.Equal(t, []string{"cluster", "query"}, upstreams["drop-cluster"])
	require.Equal(t, []string{"cluster", "drop-cluster", "network", "query", "report"}, upstreams["drop-network"])
}

func TestTeardown_MistakesAreRejected(t *testing.T) {
	t.Parallel()
	const drop = `drop "undoes":["create"]`
	for want, tasks := range map[string][]string{
		`tasks.drop.undoes[0]`:                 {`drop "undoes":["craete"]`},
		"a teardown runs however":              {drop + `,"when":"ended"`},
		"drop is a teardown itself":            {drop, `purge "undoes":["drop"]`},
		"takes a value from the teardown drop": {drop, `report "parameters":{"n":{"from":"drop.n"}}`},
		"tasks.drop":                           {`drop "undoes":["drop"]`},
	} {
		_, err := workflowOf(append(tasks, "create")...)
		require.ErrorContains(t, err, want)
	}
}

func TestTeardown_Limit(t *testing.T) {
	t.Parallel()
	tasks := []string{"create"}
	for i := range maxTeardowns + 1 {
		tasks = append(tasks, fmt.Sprintf(`drop%d "undoes":["create"]`, i))
	}
	_, err := workflowOf(tasks[:len(tasks)-1]...)
	require.NoError(t, err)
	_, err = workflowOf(tasks...)
	require.ErrorContains(t, err, "has 101 teardowns, and at most 100 are allowed")
}
