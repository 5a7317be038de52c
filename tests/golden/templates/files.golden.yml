from-glob:
  output: hi te'am<b>
two-files:
  output: XYY
override-default:
  output: own subject
file-name-as-template:
  output: |
    body firing
html-file:
  output: <b title="te&#39;am&lt;b&gt;">te&#39;am&lt;b&gt;</b>
glob-without-match:
  output: firing
