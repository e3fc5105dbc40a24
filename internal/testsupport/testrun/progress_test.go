package main

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestProgress_BreaksEverySilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var output strings.Builder
		out := &console{out: &output}
		r := newReport(out, io.Discard, false)
		work := func() error {
			<-time.After(25 * time.Second)
			err := r.read(strings.NewReader(`{"Action": "run", "Package": "a", "Test": "TestSlow"}
				{"Action": "run", "Package": "a", "Test": "TestWaiting"}
				{"Action": "pause", "Package": "a", "Test": "TestWaiting"}
				{"Action": "pass", "Package": "b", "Test": "TestQuick"}
				{"Action": "output", "Package": "b", "Output": "ok  \tb\n"}`))
			<-time.After(50 * time.Second)
			return err
		}
		require.NoError(t, out.showProgress("Tests", work, r.status))
		require.Equal(t, `
==> Tests
    20s: 0 passed, 0 failed; compiling
ok  	b
    45s: 1 passed, 0 failed; running a TestSlow
    1m5s: 1 passed, 0 failed; running a TestSlow
`, output.String())
	})
}
