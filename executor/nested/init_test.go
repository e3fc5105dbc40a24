package nested

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/executor/machinecode"
)

func TestMain(m *testing.M) {
	if IsInvocation(os.Args[1:]) {
		occupyThread()
		os.Exit(Main(os.Args[1:]))
	}
	os.Exit(m.Run())
}

// occupyThread moves the caller to another thread unless it is locked to its own. The runtime may do so at any time.
func occupyThread() {
	runtime.GOMAXPROCS(1)
	occupied := make(chan struct{})
	go func() {
		runtime.LockOSThread()
		close(occupied)
		select {}
	}()
	<-occupied
}

// The executor enters the namespace at some time after the report, while the init process replaces its program.
func TestMain_KeepsItsNamespaceVisible(t *testing.T) {
	pause, err := machinecode.Pause()
	if err != nil {
		t.Skip("the init process keeps its program here: ", err)
	}
	pause.Close()
	for range 30 {
		watchInit(t)
	}
}

func watchInit(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	listener, err := NewListener()
	require.NoError(t, err)
	defer listener.Close()
	path, args := listener.InitCommand()
	cmd := exec.Command(path, args[1:]...)
	require.NoError(t, cmd.Start())
	defer func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // reports the kill
	}()
	_, err = bufio.NewReader(listener.reader).ReadString('\n')
	require.NoError(t, err)
	proc := fmt.Sprint("/proc/", cmd.Process.Pid)
	for program := self; program == self; {
		_, err = os.Stat(proc + "/ns/mnt")
		require.NoError(t, err)
		program, err = os.Readlink(proc + "/exe")
		require.NoError(t, err)
	}
}
