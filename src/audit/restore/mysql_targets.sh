code=$(export LC_ALL=C
  sed -E "/^--|^\s+-- /d; s/\\\\[\\\\']//g; s/'[^']*'//g" "$dump" | tr ';\r\t' '\n  ' |
  sed -E '/^\(/d; s/ VALUES\b.*//; s,/\*M?![0-9]*|\*/|IF +(NOT +)?EXISTS, ,gI' | sort -u)
grep -qi ' EVENT ' <<< "$code" || code=$(LC_ALL=C sed 's/ AS select\b.*//' <<< "$code")
named=$(export LC_ALL=C
  verb='(USE|(CREATE|REPLACE|DROP|ALTER) +(DATABASE|SCHEMA))\b *' name='(`[^`]+`|"[^"]+"|[^ `"(),.=/]+)'
  grep -oiE "(^| )$verb$name|$name *\." <<< "$code" | sed -E "s/^ ?$verb//I; s/ *\.$//" | tr -d '`"' || true
  grep -iE "^ *($verb|DROP *$|(CONNECT|SOURCE)\b.*[^, ] *$)|"'\\[ur.]|^ ?EXECUTE' <<< "$code" |
    grep -viE "^ *$verb$name( |$)" | sed 's/.*/?/' || true)
