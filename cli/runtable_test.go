package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

func TestEach_ReadsATableHoweverItWasSaved(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"plain":                    "model,resources.cpus\nspam,0.75\n007,\n",
		"blank rows":               ",\nmodel,resources.cpus\nspam,0.75\n  \n007,\n,\n\"\",\"\"\n",
		"trailing separators":      "model,resources.cpus,\nspam,0.75,\n007,,,\n",
		"omitted resources":        "model,resources.cpus\nspam,0.75\n007",
		"capitals":                 "Model,Resources.CPUs\nspam,0.75\n007,\n",
		"CR":                       "model,resources.cpus\rspam,0.75\r007,\r",
		"decimal comma":            "\ufeffmodel;resources.cpus\r\nspam;0,75\r\n007;\r\n;\r\n",
		"Excel's separator line":   "sep=;\r\nmodel;resources.cpus\r\nspam;0.75\r\n007;\r\n",
		"an empty first column":    "\tmodel\tresources.cpus\n\tspam\t0.75\n\t007\t\n",
		"a space after each comma": "resources.cpus, model\n0.75, spam\n, \"007\"\n",
	} {
		rows, _, err := readEach("-", strings.NewReader(text))
		require.NoError(t, err, name)
		var runs []string
		for _, row := range rows {
			run, err := row.newRun(api.NewRun{})
			require.NoError(t, err, name)
			require.Len(t, run.Parameters, 1, name)
			runs = append(runs, run.Parameters["model"]+" "+run.Resources.String())
		}
		require.Equal(t, []string{"spam cpus=0.75", "007 "}, runs, name)
	}
	rows, _, err := readEach("model=-", strings.NewReader("a\rb\r"))
	require.NoError(t, err)
	require.Equal(t, []eachRow{
		{map[string]string{"model": "a"}, "stdin:1"}, {map[string]string{"model": "b"}, "stdin:2"},
	}, rows)
}

func TestEach_RejectsAnAmbiguousTable(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"a,b\n1,2\n3\n":      "line 3: it has only 1 cell, and none for b",
		"a\n0,75\n":          "line 2: column 2 has a value, but no name in the header",
		"sep=,\na,A\n1,2\n":  `line 2: the header must name each parameter once, and column 2 is "a" again`,
		"a\n1\n\ufeffa\n2\n": "line 3: another file begins here",
		"a,b\n,\n":           "the file describes no runs",
	} {
		_, _, err := readEach("-", strings.NewReader(text))
		require.ErrorContains(t, err, want)
	}
}

func TestEach_ChangesOnlyTheCommasOfFloats(t *testing.T) {
	t.Parallel()
	parameters := map[string]api.Parameter{"rate": {Type: api.ParameterFloat}, "pages": {}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(api.Job{Spec: &api.Spec{Parameters: parameters}})
	}))
	defer server.Close()
	c, err := client.New(server.URL)
	require.NoError(t, err)
	rows, _, err := readEach("-", strings.NewReader("rate;pages\n0,75;1,2\n1,500;3\n"))
	require.NoError(t, err)
	normalizeFloats(t.Context(), c, "ml/prod/train", rows)
	require.Equal(t, map[string]string{"rate": "0.75", "pages": "1,2"}, rows[0].values)
	require.Equal(t, "1,500", rows[1].values["rate"], "it may mean 1500")
}
