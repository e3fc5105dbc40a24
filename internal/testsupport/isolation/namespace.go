package isolation

import (
	"fmt"
	"sync"
	"syscall"

	"github.com/perigee-sched/perigee/internal/osthread"
)

// Namespace is a thread with a mount namespace of its own, which starts daemons. They find their mounts
// there after a restart, and the kernel removes them when the thread and the processes have ended.
type Namespace struct {
	calls chan func()
	close func()
}

// NewNamespace creates a namespace, and calls prepare in it.
func NewNamespace(prepare func() error) (*Namespace, error) {
	n := &Namespace{calls: make(chan func())}
	n.close = sync.OnceFunc(func() { close(n.calls) })
	osthread.Start(n.serve)
	if err := n.Run(func() error { return unshareMounts(prepare) }); err != nil {
		n.close()
		return nil, fmt.Errorf("create a mount namespace: %w", err)
	}
	return n, nil
}

func (n *Namespace) serve() {
	for call := range n.calls {
		call()
	}
}

// Close ends the thread, which kills its children that have a Pdeathsig.
func (n *Namespace) Close() { n.close() }

// Run calls a function in the namespace.
func (n *Namespace) Run(call func() error) error {
	result := make(chan error)
	n.calls <- func() { result <- call() }
	return <-result
}

func unshareMounts(prepare func() error) error {
	if err := syscall.Unshare(syscall.CLONE_NEWNS); err != nil {
		return err
	}
	if err := syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_SLAVE, ""); err != nil {
		return err
	}
	return prepare()
}
