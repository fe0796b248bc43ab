<?xml version="1.0"?>
<!DOCTYPE goods [<!ENTITY shop "a>b">]>
<goods size='"/>'>
  <!-- <old> -->
  <item id="1"/>
  <item><![CDATA[<b>]]></item>
</goods>
