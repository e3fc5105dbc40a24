package testenv

import (
	"errors"
	"os"
	"os/exec"
	"sync"
	"testing"

	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// CheckMounts returns an error unless this process may create namespaces and mount file systems. Root may not in an
// unprivileged container.
var CheckMounts = sync.OnceValue(func() error {
	if os.Geteuid() != 0 || exec.Command("unshare", "--mount", "true").Run() != nil {
		return errors.New("needs root with CAP_SYS_ADMIN")
	}
	return nil
})

// RequireMounts skips the test if CheckMounts fails, or if the tier needs no root.
func RequireMounts(t testing.TB) {
	t.Helper()
	testtier.Require(t, testtier.Integration)
	if err := CheckMounts(); err != nil {
		t.Skip(err)
	}
}
