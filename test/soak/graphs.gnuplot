# Draws a soak test's samples: gnuplot -c graphs.gnuplot samples.csv >soak.svg
set terminal svg size 900,760 font "sans-serif,12" background "white"
set datafile separator ","
set multiplot layout 3,2
set border 3
set tics nomirror
set grid ytics
set key bottom right horizontal maxrows 1 samplen 2
set style data lines
set linetype 1 linecolor "#1f6feb"
set linetype 2 linecolor "#bf6a02"
set linetype 3 linecolor "#1a7f37"
set xlabel "minutes"
set autoscale xfixmax
set yrange [0:*]

set title "Memory, MB"
plot ARG1 using 1:"resident_mb" title "resident", "" using 1:"heap_mb" title "live heap"
set title "Jobs in the history"
plot ARG1 using 1:"jobs" notitle
set title "Goroutines"
plot ARG1 using 1:"goroutines" notitle
set title "File descriptors"
plot ARG1 using 1:"descriptors" notitle
set title "Data directory, MB"
plot ARG1 using 1:"disk_mb" notitle
set title "Median time to lock and unlock, ms"
set logscale y
set yrange [1:*]
plot ARG1 using 1:"mutex_ms" title "Go", "" using 1:"redis_ms" title "Redis", "" using 1:"http_ms" title "HTTP"
unset multiplot
