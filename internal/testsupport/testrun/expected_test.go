package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExpectedFailures_AreValid(t *testing.T) {
	paths, err := filepath.Glob("../../../compat/e2e/*.yaml")
	require.NoError(t, err)
	require.Len(t, paths, 2, "scripts/keep-release leaves those of the last two releases")
	for _, path := range paths {
		_, err := readExpectedFailures(path)
		require.NoError(t, err)
	}
}

func TestJudgeRelease(t *testing.T) {
	const (
		entry     = `- {test: e2e TestA/b, at: "a_test.go:7", error: WHAT, cause: text for people, reason: renamed}`
		assertion = "        \tError Trace:\t/e2e/a_test.go:7\n        \tError:      \tno WHAT\n"
		errorf    = "    a_test.go:5: begins\n    a_test.go:7: no WHAT\n"
	)
	intermittent := strings.Replace(entry, "}", ", intermittent: true}", 1)
	withLogs := strings.Replace(entry, "}", `, logs: ["a_test.go:5"]}`, 1)
	twoErrors := withLogs + "\n" + strings.Replace(withLogs, ":7", ":9", 1)
	ran := func(test, action, output string) []event {
		return []event{{Action: "run", Test: test}, {Action: "output", Test: test, Output: output},
			{Action: action, Test: test}}
	}
	failed := func(output, parentOutput string) []event {
		return slices.Concat(ran("TestA/b", "fail", output), ran("TestA", "fail", parentOutput), ran("", "fail", ""))
	}
	passed := func(test string) []event { return append(ran(test, "pass", ""), ran("", "pass", "")...) }
	for name, test := range map[string]struct {
		list   string
		flags  []string
		events []event
		passes bool
	}{
		"listed":                    {entry, nil, failed(assertion, ""), true},
		"not selected":              {entry, []string{"-run", "TestC"}, passed("TestC"), true},
		"Errorf":                    {withLogs, nil, failed(errorf, ""), true},
		"another Errorf":            {withLogs, nil, failed(errorf+"    a_test.go:9: no WHAT\n", ""), false},
		"two kinds of Errorf":       {twoErrors, nil, failed(errorf+"    a_test.go:9: no WHAT\n", ""), true},
		"only one of them":          {twoErrors, nil, failed(errorf, ""), false},
		"endless":                   {"- {endless: e2e TestA, cause: wrong result, reason: waits}", nil, passed("TestC"), true},
		"not listed":                {"", nil, failed(assertion, ""), false},
		"another line":              {entry, nil, failed(strings.Replace(assertion, ":7", ":70", 1), ""), false},
		"another message":           {entry, nil, failed(strings.Replace(assertion, "WHAT", "time", 1), ""), false},
		"a second failure":          {entry, nil, failed(assertion+"    a_test.go:9:\n"+assertion, ""), false},
		"the parent fails":          {entry, nil, failed(assertion, assertion), false},
		"a crash":                   {entry, nil, failed(assertion+"panic: nil\n", ""), false},
		"a test never ends":         {entry, nil, append(failed(assertion, ""), event{Action: "run", Test: "TestC"}), false},
		"listed but passes":         {entry, nil, passed("TestA/b"), false},
		"listed but absent":         {entry, nil, passed("TestC"), false},
		"no tests":                  {"", nil, ran("", "pass", ""), false},
		"intermittent":              {intermittent, nil, passed("TestA/b"), true},
		"intermittent, and a crash": {intermittent, nil, failed(assertion+"panic: nil\n", ""), false},
		"another cause":             {strings.Replace(entry, "text for", "new", 1), nil, failed(assertion, ""), false},
	} {
		path := filepath.Join(t.TempDir(), "list.yaml")
		require.NoError(t, os.WriteFile(path, []byte(test.list), 0o600))
		var in, out bytes.Buffer
		for _, e := range test.events {
			e.Package = "github.com/perigee-sched/perigee/e2e"
			require.NoError(t, json.NewEncoder(&in).Encode(e))
		}
		err := judgeRelease(path, test.flags, &in, &out)
		require.Equal(t, test.passes, err == nil, "%s: %v\n%s", name, err, &out)
	}
}
