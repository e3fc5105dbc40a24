package executor_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func runDefinition(command string) *api.Definition {
	d := definition(command)
	d.Spec.Kind, d.Run = api.KindBatch, "run-1"
	return d
}

func TestValues_AreReported(t *testing.T) {
	t.Parallel()
	r := start(t,
		runDefinition(
			`echo rows=42 >> "$PERIGEE_VALUES"; echo file=a >> "$PERIGEE_VALUES"; echo file=b >> "$PERIGEE_VALUES"`))
	require.Equal(t, 0, r.exit())
	require.JSONEq(t, `{"rows":"42","file":"[\"a\",\"b\"]"}`, r.await("FINISHED").report.Values)

	r = start(t, runDefinition("true"))
	require.Equal(t, 0, r.exit())
	require.Empty(t, r.await("FINISHED").report.Values)
}

func TestValues_ThatCannotBeUsedFailTheRun(t *testing.T) {
	t.Parallel()
	for command, wantText := range map[string]string{
		`echo 42 > "$PERIGEE_VALUES"`:                                                         "line 1 has no =: write name=value",
		`head -c 70000 /dev/zero | tr '\0' x > "$PERIGEE_VALUES"`:                             "it is larger than 64 KiB",
		`printf 'a=\377' > "$PERIGEE_VALUES"`:                                                 "the value of a is not text in UTF-8",
		`mkfifo "$PERIGEE_VALUES"`:                                                            "it is not a file",
		`ln -s /etc/hostname "$PERIGEE_VALUES"`:                                               "perigee-values",
		`i=0; while [ $i -lt 9000 ]; do echo "a=\"\"" ; i=$((i+1)); done > "$PERIGEE_VALUES"`: "are more than 64 KiB as JSON",
	} {
		t.Run(strings.Fields(command)[0], func(t *testing.T) {
			t.Parallel()
			r := start(t, runDefinition(command))
			require.Equal(t, 0, r.exit())
			require.Contains(t, r.await("FAILED").Message, wantText)
		})
	}
}

// startValuesRun starts a run with two secrets that writes values with a printf format.
func startValuesRun(t *testing.T, format string) *run {
	k := newSecretServer(t, map[string]string{"DB_USER": "orders", "KEY": "BEGIN\nc2VjcmV0==\nEND\n"})
	d := runDefinition(`printf '` + format + `' > "$PERIGEE_VALUES"`)
	return start(t, withSecrets(d, map[string]api.Secret{"DB_USER": {From: "db#user"}, "KEY": {From: "db#key"}}),
		withSchedulers(k.URL))
}

func TestValues_WithASecretFailTheRun(t *testing.T) {
	t.Parallel()
	for format, want := range map[string]string{
		`rows=1\nplace=exports/orders/monday`: `line 2: the value "place" contains the secret DB_USER`,
		`orders=1`:                            "line 1 contains the secret DB_USER",
		`a=\nc2VjcmV0==`:                      "line 2 contains the secret KEY",
	} {
		end := startValuesRun(t, format).await("FAILED")
		require.Contains(t, end.Message, want)
		require.NotRegexp(t, "orders|c2VjcmV0", end.Message)
		require.Empty(t, end.report.Values)
	}
}

func TestValues_AreNotAltered(t *testing.T) {
	t.Parallel()
	end := startValuesRun(t, `\357\273\277a= x\t\r\nb=x\r\r\nc=…ders\nurl=?a&b\nurl=<c>\nd=x\r`).await("FINISHED")
	require.JSONEq(t, `{"a":" x\t","b":"x\r","c":"…ders","url":"[\"?a&b\",\"<c>\"]","d":"x\r"}`, end.report.Values)
}

func TestValues_OfHooksAreReportedAsIgnored(t *testing.T) {
	t.Parallel()
	end := start(t, withHooks(runDefinition(`echo a=1 > "$PERIGEE_VALUES"`),
		api.Hook{Name: "late", Command: `echo b=2 >> "$PERIGEE_VALUES"`})).await("FINISHED")
	require.JSONEq(t, `{"a":"1"}`, end.report.Values)
	require.Contains(t, end.Message, "a hook's changes to $PERIGEE_VALUES were ignored")
}

// setupDefinition returns the definition of a task in a workflow with teardowns.
func setupDefinition(command string) *api.Definition {
	d := runDefinition(command)
	d.HasTeardowns = true
	return d
}

func TestValues_OfAFailedRunAreOnlyForTeardowns(t *testing.T) {
	t.Parallel()
	const command = `printf replica=r1 > "$PERIGEE_VALUES"; exit 3`
	require.Empty(t, start(t, runDefinition(command)).await("FAILED").report.Values)
	require.JSONEq(t, `{"replica":"r1"}`, start(t, setupDefinition(command)).await("FAILED").report.Values)
}

func TestValues_ForTeardownsLeaveOutUnusableLines(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ write, message string }{
		"malformed": {`echo oops`, "teardowns do not get 1 unusable line"},
		"secret":    {`echo place=orders`, "teardowns do not get 1 unusable line"},
		"cut off":   {`printf 'path=/%0600d' 0; exit 1`, "teardowns do not get 1 unusable line"},
		"too large": {`printf 'a=%070000d\n' 0`, "too large, so teardowns get only 1 line"},
		"as JSON":   {`printf a=; head -c 40000 /dev/zero | tr '\0' '"'; echo`, "so teardowns get only 1 line"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := newSecretServer(t, map[string]string{"DB_USER": "orders"})
			d := withSecrets(setupDefinition(`{ echo replica=r1; `+c.write+`; } > "$PERIGEE_VALUES"`),
				map[string]api.Secret{"DB_USER": {From: "db#user"}})
			end := start(t, d, withSchedulers(server.URL)).await("FAILED")
			require.JSONEq(t, `{"replica":"r1"}`, end.report.Values)
			require.Contains(t, end.Message, c.message)
		})
	}
}
