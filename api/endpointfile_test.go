package api_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func validateFiles(files string) error {
	spec, err := api.DecodeSpec([]byte(`{"job":"shop/prod/app","kind":"service","command":"./serve",
		"resources":{"cpus":1,"memory":"64MiB"},"files":{` + files + `}}`))
	if err != nil {
		return err
	}
	if problems := spec.Validate(); len(problems) > 0 {
		return api.Invalid(problems)
	}
	return nil
}

func TestEndpointFiles_Validation(t *testing.T) {
	const db = `"endpoints":{"service":"shop/prod/db","port":"sql",`
	const valid = db + `"line":"$(HOST)"}`
	longest := strings.Repeat("x", 1024-len("$(HOST)")) + "$(HOST)"
	for file, want := range map[string]string{
		valid + `,"on_change":"SIGHUP"`:                          "",
		valid + `,"on_change":{"command":"nginx -s reload"}`:     "",
		db + `"template":"nginx"}`:                               "",
		db + `"line":"` + longest + `"}`:                         "",
		db + `"line":"x` + longest + `"}`:                        "1024",
		db + `"template":"{{.Services}}"}`:                       "haproxy-servers",
		db + `"template":"nginx","line":"$(HOST)"}`:              "either a template",
		db + `"line":"$(HOST):$(PORT_SQL)"}`:                     "has $(PORT_SQL)",
		db + `"line":"server;"}`:                                 "the same for all endpoints",
		strings.Replace(valid, "shop/prod/db", "db", 1):          "endpoints.service",
		strings.Replace(valid, `"sql"`, `"5432"`, 1):             "not the name of a port",
		valid + `,"content":"x"`:                                 "only the endpoints",
		valid + `,"on_change":"SIGTERM"`:                         "SIGHUP",
		valid + `,"on_change":"restart"`:                         "SIGHUP",
		valid + `,"on_change":{"signal":"SIGHUP","command":"x"}`: "either a signal",
		`"content":"x","on_change":"SIGHUP"`:                     "only a file with endpoints",
	} {
		err := validateFiles(`"peers":{` + file + `}`)
		if want == "" {
			require.NoError(t, err, file)
		} else {
			require.ErrorContains(t, err, want, file)
		}
	}
	var files []string
	for i := range 33 {
		files = append(files, fmt.Sprintf(`"f%d":{%s}`, i, valid))
	}
	require.NoError(t, validateFiles(strings.Join(files[:32], ",")))
	require.ErrorContains(t, validateFiles(strings.Join(files, ",")), "at most 32")
}
