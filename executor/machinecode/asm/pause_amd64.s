// The source of Pause: a process that sleeps until it is killed.

#include "textflag.h"

#define SYS_pause 34

TEXT start(SB), NOSPLIT|NOFRAME, $0
sleep:
	MOVL	$SYS_pause, AX
	SYSCALL
	JMP	sleep
