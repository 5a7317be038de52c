complete -c carillon -c alertmanager -n 'string match -q -- "-*" (commandline -ct); and not string match -q -- "*=*" (commandline -ct)' \
    -a '(set -l words (commandline -opc); $words[1] --completion-bash)'
complete -c carillon -n 'test (count (commandline -opc)) -eq 1' -a demo
