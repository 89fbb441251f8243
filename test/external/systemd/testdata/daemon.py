"""A daemon that gives up root, and sends MAINPID= and STATUS=. Files delay its steps."""

import os
import signal
import socket
import time


def notify(state):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.sendto(state.encode(), os.environ["NOTIFY_SOCKET"])


def pause_while(name):
    while os.path.exists(name):
        time.sleep(0.05)


def next_signal():
    if info := signal.sigtimedwait(handled, 0.2):
        print(signal.Signals(info.si_signo).name, flush=True)
        return info.si_signo


handled = {signal.SIGHUP, signal.SIGTERM}
signal.pthread_sigmask(signal.SIG_BLOCK, handled)
os.setuid(65534)
print("started", flush=True)
pause_while("slow-start")
notify(f"READY=1\nSTATUS=serving\nMAINPID={os.getpid()}")
while next_signal() != signal.SIGTERM:
    pause_while("hang")
    if os.environ.get("WATCHDOG_PID", str(os.getpid())) == str(os.getpid()):
        notify("WATCHDOG=1")
notify("STOPPING=1")
pause_while("slow-stop")
next_signal()
print("finished", flush=True)
