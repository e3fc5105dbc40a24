package cli

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestReadSecrets(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(file, []byte("\xff\n"), 0o600))
	read := func(in string, args ...string) (r api.SecretRequest, reported string, err error) {
		var errs strings.Builder
		a := &app{output: newOutput(Streams{Out: &errs, Err: &errs}), In: strings.NewReader(in)}
		err = a.readSecrets("shop/database", args, &r)
		return r, errs.String(), err
	}
	r, reported, err := read("correct-horse\n", "password=-", "key=@"+file, "user=shop")
	require.NoError(t, err)
	require.Equal(t, map[string]string{"password": "correct-horse", "user": "shop"}, r.Fields)
	require.Equal(t, map[string]string{"key": "/wo="}, r.Binary, "as it is, with the newline")
	require.Contains(t, reported, "the value of user in its history")
	require.NotContains(t, reported, "correct-horse")
	for _, problems := range [][]string{
		{"password"}, {"a=-", "b=-"}, {"a=1", "a=2"}, {"a="}, {"a=@" + file + "x"}, {"a=@/dev/zero"},
	} {
		_, _, err := read("hunter2", problems...)
		require.Error(t, err, problems)
		require.NotContains(t, err.Error(), "hunter2")
	}
}

func TestReadSecrets_LineEndings(t *testing.T) {
	t.Parallel()
	for input, piped := range map[string]string{
		"pw": "pw", "pw\n": "pw", " p\tw \r\n": " p\tw ", "pw\r": "pw\r", "pw\n\n": "pw\n\n",
		"BEGIN\nEND\n": "BEGIN\nEND\n", "a\r\nb\r\n": "a\r\nb\r\n", "\xfe\r\n": "\xfe\r\n", "\x00\x01\n": "\x00\x01\n",
	} {
		var stderr strings.Builder
		var r api.SecretRequest
		a := &app{output: newOutput(Streams{Out: &stderr, Err: &stderr}), In: strings.NewReader(input)}
		require.NoError(t, a.readSecrets("shop/db", []string{"piped=-", "file=@" + file(t, input)}, &r))
		for field, want := range map[string]string{"piped": piped, "file": input} {
			binary, err := base64.StdEncoding.DecodeString(r.Binary[field])
			require.NoError(t, err)
			require.Equal(t, want, r.Fields[field]+string(binary), field)
		}
		require.Equal(t, input != piped, strings.Contains(stderr.String(), "ends with a newline"), "%q", input)
	}
}
