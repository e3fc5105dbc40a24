package secrets

import (
	"context"
	"errors"
	"net/http"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/process"
)

func TestRestore_AfterTheHostHasCleanedUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := new(fakeIssuer)
		s := &Secrets{schedulers: &http.Client{Transport: f}, task: Task{
			Key: "0", Identity: &api.Identity{Audience: "a"}, OnExpiry: func(string) { f.expiries.Add(1) },
			FindLeader: func(context.Context, bool) (string, error) { return "http://scheduler.invalid", nil },
		}}
		require.NoError(t, s.open(t.Context()))
		defer s.Close()
		dir, _, err := s.WriteFiles(Access{Owner: process.CurrentUser()})
		require.NoError(t, err)
		token := dir + "/identity.jwt"
		for name, clean := range map[string]func() error{
			"file":      func() error { return os.Remove(token) },
			"directory": func() error { return os.RemoveAll(dir) },
			"lock":      func() error { return errors.Join(os.RemoveAll(dir), os.Remove(dir+lockSuffix)) },
			"replaced":  func() error { return errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o755)) },
		} {
			require.NoError(t, clean())
			time.Sleep(2 * restoreInterval)
			synctest.Wait()
			require.FileExists(t, token, name)
			require.FileExists(t, dir+lockSuffix, name)
			info, err := os.Stat(dir)
			require.NoError(t, err)
			require.EqualValues(t, 0o700, info.Mode().Perm(), name)
		}
		first, _ := os.ReadFile(token)
		time.Sleep(20 * time.Minute)
		renewed, _ := os.ReadFile(token)
		require.Greater(t, string(renewed), string(first))
		require.Zero(t, f.expiries.Load())

		require.Error(t, s.store(map[string][]byte{"cannot/be/written": nil}))
		time.Sleep(2 * maxRestoreFailures * restoreInterval)
		require.EqualValues(t, 1, f.expiries.Load())
	})
}
